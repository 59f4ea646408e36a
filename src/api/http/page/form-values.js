// The values of form fields.

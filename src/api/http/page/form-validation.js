// The validation rules of form fields.

// The input components of a form.

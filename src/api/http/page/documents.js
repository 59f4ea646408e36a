// The documents of a form.

// The data of a form.

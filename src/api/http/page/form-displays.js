// The components of a form that only show something.

// Markdown and HTML in forms.

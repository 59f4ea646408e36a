// Templates in forms.

// The shapes and flows of a diagram.

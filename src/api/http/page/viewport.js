// Fitting, zooming and panning of a diagram.

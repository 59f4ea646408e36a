// Evaluation of FEEL expressions.

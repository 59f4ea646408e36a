// The badges that count the instances at an element.

"""Studies of methods with a global leader, such as LSGD and EASGD."""

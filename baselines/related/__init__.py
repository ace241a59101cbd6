"""Related methods that the paper does not compare with, one file each. docs/methods.md lists them."""

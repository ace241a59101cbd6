"""Related methods that the paper does not compare with, one file each. docs/api.md lists them."""

"""Tables of single studies, with the quantities that their figures use too."""

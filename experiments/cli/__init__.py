"""The command line of the studies: read the request, train the missing runs, show the table and the figure."""

"""What workers learn from: data sets, the files that users bring, tasks, and the shards of each worker."""

"""Test problems and measurements that several theory scripts use."""

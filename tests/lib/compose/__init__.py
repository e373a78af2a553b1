"""Compares what orca makes of Compose files with what Docker Compose does."""

"""A simulated year of a small company on orca. See "The simulated year" in CONTRIBUTING.md."""

"""Configures and starts one member of a PostgreSQL. Patroni alone decides which member is the primary."""

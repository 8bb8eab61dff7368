"""The archive, as the three ways to start a cluster see it. guard/archive/ writes and reads it."""

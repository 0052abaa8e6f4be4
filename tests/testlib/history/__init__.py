"""Loops that record the histories of real processes, and their judges."""

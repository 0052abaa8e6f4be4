"""Launchers of real servers, and proxies that inject faults. tests/servers/README.md describes them."""

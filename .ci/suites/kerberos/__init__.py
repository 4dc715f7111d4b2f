"""Checks of Kerberos with a real KDC."""

"""The manual as a site with search."""

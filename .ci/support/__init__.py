"""What the scripts in .ci share. A suite's own package may import this one, but no other suite's."""

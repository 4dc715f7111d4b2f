"""The checks of the console in a real browser. `.ci/console` runs them."""

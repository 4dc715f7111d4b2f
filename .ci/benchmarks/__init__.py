"""The benchmarks, which give figures and no verdict. Each may import its subsystem's suite."""

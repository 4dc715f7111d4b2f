//! The data of every subsystem, as earlier releases stored it, opens whole and stays in use.
//!
//! Each test runs on each archive `tests/stored/COMMIT.tar.gz` whose release has the feature. `make_fixture.py` beside
//! them describes the contents, and adds the archive of a new release. The expectations are that script's inputs.

mod bucket;
mod coordinators;
mod logs;
mod metadata;
mod services;
mod site;

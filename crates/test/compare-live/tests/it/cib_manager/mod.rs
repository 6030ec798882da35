//! Runs Systole's and Debian's tools against both CIB managers. All four combinations must give the
//! same output, exit status and files. `same` also sends identical raw requests to both managers.

mod lines;
mod pairs;
mod same;
mod shells;
mod tools;

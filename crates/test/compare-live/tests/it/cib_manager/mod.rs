//! Our tools and Debian's, on our CIB manager and on Debian's, each with each: the
//! same output, messages, exit status and files; and the same requests to both
//! managers.

mod lines;
mod pairs;
mod same;
mod shells;
mod tools;

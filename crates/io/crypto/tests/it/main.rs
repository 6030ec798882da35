//! Invalid and forged datagrams.

mod corpus;

//! Clusters of the whole resource manager in a simulated world.

mod life;
mod queries;
mod remote;
mod seeds;

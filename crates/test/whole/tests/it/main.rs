//! Clusters of the whole resource manager in a simulated world.

mod life;
mod remote;
mod seeds;

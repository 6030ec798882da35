//! Clusters of the whole resource manager in a simulated world.

mod ideal;
mod life;
mod queries;
mod remote;
mod seeds;

//! Simulated clusters that run Corosync and Pacemaker.

mod ideal;
mod life;
mod queries;
mod remote;
mod scores;
mod seeds;

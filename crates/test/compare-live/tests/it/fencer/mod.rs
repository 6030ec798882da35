//! Our fencer and Debian's, asked the same by Debian's tool and by ours, each in a place of
//! its own: the same output, messages and exit statuses, and agents that are told the same.

mod agent;
mod same;

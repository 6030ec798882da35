//! What each signal means in each state.
//!
//! ```text
//!   Starting ─▶ Pending ◀───────────────▶ Member (another decides)
//!                 │  ▲
//!                 ▼  │ outvoted
//!              Election ─ elected ─▶ Integration ─▶ Finalizing ─▶ Scheduling ─▶ Transition
//!                                        ▲  somebody is new         ▲              │
//!                                        └──────────────────────── Idle ◀──────────┘
//! ```

use std::time::Duration;

use local_resources::Standing;
use sansio::Now;
use sansio::edge::Level;
use transition::Next;

use crate::Controller;
use crate::daemon::Timer;
use crate::state::{Finalizing, Scheduling, Signal, State, Stopping};

/// How long a node that was fenced has to say that it is back; later it joins in a round of its own.
const FENCED_ANSWERS: Duration = Duration::from_secs(2);

impl Controller {
    pub(crate) fn react(&mut self, now: Now, signal: Signal) {
        let cause = match signal.reason() {
            Some(why) => format!("{} reason={why}", signal.name()),
            None => signal.name().to_owned(),
        };
        match signal {
            Signal::Started => self.begin(now, &cause),
            Signal::NoDc | Signal::Elect(_) => self.elect(now, &cause),
            Signal::Elected => self.elected(now, &cause),
            Signal::Outvoted => self.outvoted(now, &cause),
            Signal::Offer(offer) => self.offer_came(now, offer.root(), &cause),
            Signal::Verdict(verdict) => self.verdict_came(now, verdict.root()),
            Signal::Newcomer(name) => self.newcomer(now, name.as_deref(), &cause),
            Signal::MayBeBack(name) => self.ask_the_fenced(now, &name, &cause),
            Signal::Request(request) => self.request_came(now, request.root(), &cause),
            Signal::Confirm(message) => self.confirm_came(now, message.root(), &cause),
            Signal::Integrated => {
                if self.state == State::Integration {
                    self.enter(now, State::Finalizing(Finalizing::Halting), &cause);
                    self.finalize(now);
                }
            }
            Signal::Finalized => {
                if matches!(self.state, State::Finalizing(_)) {
                    self.enter(now, State::Scheduling(Scheduling::Waiting), &cause);
                    self.all_joined(now);
                    // Who decided before may not have written it down; without it all is
                    // planned on this node, which takes nothing any more, again and again.
                    if self.leaving {
                        self.ask_to_leave(now);
                    }
                    if !self.options.transition_delay.is_zero() {
                        self.timers.arm(Timer::Delay, now.mono + self.options.transition_delay);
                    }
                    self.schedule(now);
                }
            }
            Signal::Calculate(_) => self.calculate(now, &cause),
            Signal::Calculated(reply) => {
                if matches!(self.state, State::Scheduling(_)) {
                    self.enter(now, State::Transition, &cause);
                    self.carry_out(now, &reply);
                }
            }
            Signal::Done => {
                if self.state == State::Transition {
                    self.enter(now, State::Idle, &cause);
                }
            }
            Signal::Leave => self.leave(now, &cause),
            Signal::Stop => self.stop(now, &cause),
        }
    }

    /// Enters a state, and does what that means whatever the cause.
    pub(crate) fn enter(&mut self, now: Now, next: State, cause: &str) {
        let last = std::mem::replace(&mut self.state, next);
        if last.is(&self.state) {
            return;
        }
        let (from, to) = (last.name(), self.state.name());
        let level = last.loudness(&self.state);
        self.log(level, format!("State transition {from} -> {to} | input={cause}"));
        if self.state != State::Election
            && let Some(election) = &mut self.election
        {
            election.stop_timeout();
        }
        for timer in [Timer::Integration, Timer::Finalization, Timer::Recheck] {
            self.timers.disarm(timer);
        }
        if self.state != State::Pending {
            self.timers.disarm(Timer::Dc);
        }
        match self.state {
            State::Pending => {
                self.resign(now);
                self.forget_dc();
            }
            State::Election => self.forget_dc(),
            State::Integration => {
                self.timers.arm(Timer::Integration, now.mono + self.options.integration_timeout);
            }
            State::Finalizing(_) => {
                self.timers.arm(Timer::Finalization, now.mono + self.options.finalization_timeout);
            }
            State::Member | State::Idle => {
                if self.state == State::Member {
                    self.fencing.forget_all_pending();
                } else {
                    self.wait_for_recheck(now);
                }
                // Whoever decides now may not know of it.
                if self.leaving {
                    self.ask_to_leave(now);
                }
            }
            State::Starting | State::Scheduling(_) | State::Transition | State::Stopping(_) => {}
        }
    }

    fn begin(&mut self, now: Now, cause: &str) {
        if self.state != State::Starting {
            return;
        }
        self.enter(now, State::Pending, cause);
        self.wait_for_dc(now);
        self.announce(now);
    }

    /// Who decides has so long to make himself known.
    pub(crate) fn wait_for_dc(&mut self, now: Now) {
        self.timers.arm(Timer::Dc, now.mono + self.options.dc_deadtime);
    }

    pub(crate) fn nobody_decides(&mut self) {
        self.log(Level::Info, "Election Trigger just popped: no DC made contact in time");
        self.raise(Signal::NoDc);
    }

    fn elect(&mut self, now: Now, cause: &str) {
        if !self.takes_part() {
            return;
        }
        self.enter(now, State::Election, cause);
        self.vote(now);
    }

    fn elected(&mut self, now: Now, cause: &str) {
        if self.state != State::Election {
            return;
        }
        self.enter(now, State::Integration, cause);
        self.take_over(now);
        self.offer_all(now);
    }

    /// Another is better. Who has decided until now lets go.
    fn outvoted(&mut self, now: Now, cause: &str) {
        if !self.takes_part() {
            return;
        }
        self.enter(now, State::Pending, cause);
        self.wait_for_dc(now);
    }

    fn offer_came(&mut self, now: Now, offer: ha_xml::NodeRef<'_>, cause: &str) {
        if self.is_stray(offer) {
            let from = offer.attr("src").unwrap_or_default();
            return self.log(
                Level::Info,
                format!("Discarding join offer from {from}, which is not the DC"),
            );
        }
        match self.state {
            State::Starting | State::Stopping(_) => return,
            // Who asks does not know that it is being found out who decides.
            State::Election => return self.vote(now),
            State::Member => self.enter(now, State::Pending, cause),
            State::Pending => self.timers.disarm(Timer::Dc),
            State::Integration
            | State::Finalizing(_)
            | State::Scheduling(_)
            | State::Transition
            | State::Idle => {}
        }
        if self.adopt_level(offer) {
            self.offered(now, offer);
            if self.state == State::Pending {
                // He may go away before he answers.
                self.wait_for_verdict(now);
            }
        }
    }

    /// Joining takes as long as the DC gives all others to answer.
    fn wait_for_verdict(&mut self, now: Now) {
        let limit = self.options.integration_timeout + self.options.finalization_timeout;
        self.timers.arm(Timer::Dc, now.mono + limit);
    }

    fn verdict_came(&mut self, now: Now, verdict: ha_xml::NodeRef<'_>) {
        match self.state {
            State::Pending | State::Integration | State::Finalizing(_) => self.judged(now, verdict),
            State::Starting
            | State::Election
            | State::Member
            | State::Scheduling(_)
            | State::Transition
            | State::Idle
            | State::Stopping(_) => {
                let text = format!("Ignoring a join result in state {}", self.state.name());
                self.log(Level::Info, text);
            }
        }
    }

    /// As the DC: somebody is new, and all begin anew with what they know.
    fn newcomer(&mut self, now: Now, name: Option<&str>, cause: &str) {
        if !self.leads_a_round() {
            return;
        }
        if matches!(self.state, State::Idle | State::Transition) {
            self.abort(now, Next::Wait, "Peer Halt", None);
        }
        self.enter(now, State::Integration, cause);
        self.offer_new(now, name);
    }

    /// [CTRL-17] It may as well hang, and what ran there must not wait for that.
    fn ask_the_fenced(&mut self, now: Now, name: &str, cause: &str) {
        self.newcomer(now, Some(name), cause);
        if self.state == State::Integration {
            let node = self.number_of(name);
            self.round.fenced.extend(node);
            self.timers.arm(Timer::Fenced, now.mono + FENCED_ANSWERS);
        }
    }

    fn request_came(&mut self, now: Now, request: ha_xml::NodeRef<'_>, cause: &str) {
        if self.state == State::Integration {
            return self.consider(now, request);
        }
        if self.leads_a_round() {
            let from = request.attr("src").map(str::to_owned);
            self.enter(now, State::Integration, cause);
            self.offer_new(now, from.as_deref());
        }
    }

    fn confirm_came(&mut self, now: Now, message: ha_xml::NodeRef<'_>, cause: &str) {
        match self.state {
            State::Integration | State::Finalizing(_) => self.confirmed(now, message),
            State::Scheduling(_) | State::Transition | State::Idle => {
                // Whose answer came too late has not joined.
                let text = "Received a join confirmation after the round completed, starting a \
                            new join round";
                self.log(Level::Warning, text);
                self.enter(now, State::Integration, cause);
                self.offer_all(now);
            }
            State::Starting
            | State::Pending
            | State::Election
            | State::Member
            | State::Stopping(_) => {}
        }
    }

    /// Whether it is one of those who elect and are led.
    fn takes_part(&self) -> bool {
        match self.state {
            State::Pending
            | State::Member
            | State::Election
            | State::Integration
            | State::Finalizing(_)
            | State::Scheduling(_)
            | State::Transition
            | State::Idle => true,
            State::Starting | State::Stopping(_) => false,
        }
    }

    fn leads_a_round(&self) -> bool {
        match self.state {
            State::Integration
            | State::Finalizing(_)
            | State::Scheduling(_)
            | State::Transition
            | State::Idle => self.leading,
            State::Starting
            | State::Pending
            | State::Election
            | State::Member
            | State::Stopping(_) => false,
        }
    }

    fn calculate(&mut self, now: Now, cause: &str) {
        match self.state {
            State::Idle | State::Transition => {
                if !self.course.is_complete() {
                    return;
                }
                self.enter(now, State::Scheduling(Scheduling::Waiting), cause);
                self.schedule(now);
            }
            State::Scheduling(_) => self.schedule(now),
            State::Starting
            | State::Pending
            | State::Election
            | State::Member
            | State::Integration
            | State::Finalizing(_)
            | State::Stopping(_) => {}
        }
    }

    fn leave(&mut self, now: Now, cause: &str) {
        if self.state == State::Starting {
            self.stop(now, cause);
        } else if self.takes_part() {
            self.ask_to_leave(now);
        }
    }

    fn stop(&mut self, now: Now, cause: &str) {
        if matches!(self.state, State::Stopping(_)) {
            return;
        }
        self.enter(now, State::Stopping(Stopping::Resources), cause);
        self.resign(now);
        self.wind_down(now);
    }

    /// What the node's resources must know of us.
    pub(crate) fn tell_standing(&mut self) {
        let standing = Standing {
            is_settled: matches!(
                self.state,
                State::Member | State::Scheduling(_) | State::Transition | State::Idle
            ),
            is_leaving: self.leaving,
            has_no_primary: matches!(self.state, State::Election | State::Pending),
            keeps_locks: self.options.shutdown_lock,
            dc_level: if self.leading { self.level } else { self.dc_level }.to_string(),
        };
        if let Some(resources) = &mut self.resources {
            resources.set_standing(standing);
        }
    }
}

// The parts of the server's JSON that the page uses. The crates dashboard and diagnosis define them.

interface Status {
  health: string;
  verdict: string;
  message: string;
  failed_fencing: FencingFailure[];
  check: Check | null;
  cluster: { name: string; restricted: boolean; nodes: NodeRow[]; resources: ResourceRow[] } | null;
  corosync: { votes: number; expected_votes: number; quorum_votes: number } | null;
  links: Link[];
}

interface FencingFailure { node: string; time_ms: number; message: string; next_step: string }

interface Check { current: boolean; findings: Finding[]; not_checked: string[] }

interface Finding { severity: string; code: string; subject: string; message: string; next_step: string; acknowledged: boolean }

interface Link { node_id: number; link: number; up: boolean }

interface NodeRow { name: string; id: number | null; state: string; dc: boolean; fail_counts: Record<string, number> }

interface ResourceRow {
  id: string;
  parent: string | null;
  parent_kind: string | null;
  agent: string;
  role: string;
  nodes: string[];
  enabled: boolean;
  managed: boolean;
  failed: boolean;
  needs_attention: boolean;
  awaits_ticket: boolean;
  migration_threshold: number | null;
  last_failure: string | null;
}

interface TimelineEvent { start_ms: number; duration_ms: number; subject: string; text: string; failed: boolean }

interface GraphAction { id: number; name: string; subject: string; after: number[] }

interface Transition { time_ms: number; action_count: number; actions: GraphAction[] }

interface Cause { subject: string; text: string; sources: { text: string }[] }

interface Answer {
  subject: string;
  answer: string;
  details: string[];
  causes: Cause[];
  next_step: string;
  brief?: { headline: string; root_causes: Cause[]; notes: string[]; next_step: string } | null;
}

interface Why { warnings: string[]; answers: Answer[]; omitted: number; transitions: { time_ms: number; answers: Answer[] }[] }

type Builder = (tag: string, attributes: Record<string, string | number>, ...children: (Node | string)[]) => Element;
interface Incident { began_ms: number; outcome: string; summary: string }
interface Incidents { time_ms: number; incomplete: boolean; incidents: Incident[] }

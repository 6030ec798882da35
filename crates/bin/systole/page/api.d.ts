// The parts of the server's JSON that the page uses. The crates dashboard and diagnosis define them.

interface Status {
  health: string;
  message: string;
  cluster: { name: string; restricted: boolean; nodes: NodeRow[]; resources: ResourceRow[] } | null;
  corosync: { votes: number; expected_votes: number; quorum_votes: number } | null;
  links: Link[];
}

interface Link { node_id: number; link: number; up: boolean }

interface NodeRow { name: string; id: number | null; state: string; dc: boolean }

interface ResourceRow {
  id: string;
  parent: string | null;
  agent: string;
  role: string;
  nodes: string[];
  enabled: boolean;
  managed: boolean;
  failed: boolean;
  needs_attention: boolean;
  last_failure: string | null;
}

interface TimelineEvent { start_ms: number; duration_ms: number; subject: string; text: string; failed: boolean }

interface GraphAction { id: number; name: string; subject: string; after: number[] }

interface Transition { time_ms: number; action_count: number; actions: GraphAction[] }

interface Answer {
  subject: string;
  answer: string;
  details: string[];
  causes: { subject: string; text: string; sources: { text: string }[] }[];
  next_step: string;
}

interface Why { warnings: string[]; answers: Answer[]; omitted: number; transitions: { time_ms: number; answers: Answer[] }[] }

type Builder = (tag: string, attributes: Record<string, string | number>, ...children: (Node | string)[]) => Element;

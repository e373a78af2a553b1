/** Questions to the assistant. A model may repeat what a log says, so its answer is only ever text. */
import type { VNode } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { errorText, follow, urlOf } from "../../api/client.js";
import { CodeBlock } from "../../ui/code.js";
import { Form, TextField } from "../../ui/form.js";
import { Card, Empty, PageHeader } from "../../ui/layout.js";
import { Notice } from "../../ui/notice.js";
import { Loaded, SLOWLY, useLive } from "../../ui/use_live.js";

const EXAMPLES = ["Is the cluster healthy?", "What changed since yesterday?", "Service status use the most memory?"];

interface Exchange {
  readonly question: string;
  readonly lookups: readonly string[];
  readonly answer: string;
  readonly error: string;
  readonly ended: boolean;
}

interface EventData {
  readonly text?: string;
  readonly answer?: string;
  readonly error?: string;
  readonly tool?: string;
  readonly arguments?: Readonly<Record<string, unknown>> | null;
}

function after(old: Exchange, event: string, data: EventData): Exchange {
  const words = Object.entries(data.arguments ?? {}).map(([key, value]) => `${key}=${typeof value === "string" ? value : JSON.stringify(value)}`);
  switch (event) {
    case "text": return { ...old, answer: old.answer + (data.text ?? "") };
    case "lookup": return { ...old, answer: "", lookups: [...old.lookups, [data.tool, ...words].join(" ")] };
    case "end": return { ...old, answer: data.answer ?? old.answer, ended: true };
    case "error": return old.ended ? old : { ...old, error: data.error ?? "", ended: true };
    default: return old;
  }
}

function Conversation(): VNode {
  const [question, setQuestion] = useState("");
  const [exchanges, setExchanges] = useState<readonly Exchange[]>([]);
  const client = useMemo(() => new AbortController(), []);
  useEffect(() => () => { client.abort(); }, [client]);
  const isBusy = exchanges.some(({ ended }) => !ended);
  const ask = async (text: string): Promise<void> => {
    const take = (event: string, data: unknown): void => { setExchanges((all) => all.map((one, i) => (i ? one : after(one, event, data as EventData)))); };
    setExchanges((all) => [{ question: text, lookups: [], answer: "", error: "", ended: false }, ...all]);
    setQuestion("");
    const error = await follow("POST", urlOf("POST", "/ask", {}), { question: text }, take, client.signal).then(() => "The response was interrupted.", errorText);
    take("error", { error });
  };
  return (
    <>
      <Card>
        <Form submit="Ask" disabled={isBusy || !question.trim()} onSubmit={() => ask(question)}>
          <TextField label="Your question" name="question" placeholder="Why is shop/api slow?" value={question} onChange={setQuestion} hint="The assistant has read-only access with your permissions. It does not remember earlier questions." />
          {!exchanges.length && <div class="row">{EXAMPLES.map((text) => <button key={text} type="button" class="small" onClick={() => void ask(text)}>{text}</button>)}</div>}
        </Form>
      </Card>
      {exchanges.map(({ question: asked, lookups, answer, error, ended }, i) => (
        <Card key={exchanges.length - i} title={asked}>
          {lookups.length > 0 && <div class="dim">{lookups.map((text, n) => <div key={n}>Calling <code>{text}</code></div>)}</div>}
          <div class="answer" aria-live="polite" aria-busy={!ended} hidden={ended && !answer}>{answer || "Thinking…"}</div>
          {error && <Notice tone="bad" alert>{error}</Notice>}
        </Card>
      ))}
    </>
  );
}

function SetUp(): VNode {
  return (
    <>
      <Empty icon="chat" title="The assistant is not configured">It answers questions from the cluster's state, events and logs. Set a model in <code>cluster.toml</code>, then deploy.</Empty>
      <div class="columns">
        <Card title="Local model" description="No data leaves the server.">
          <p>Install Ollama on a master, set <code>OLLAMA_CONTEXT_LENGTH=32768</code>, and run <code>ollama pull qwen3:8b</code>. It needs about 10 GB of memory.</p>
          <CodeBlock title="cluster.toml" text={'[ai]\nmodel = "qwen3:8b"\n'} />
        </Card>
        <Card title="Hosted model" description="Any OpenAI-compatible API.">
          <p>The provider receives your questions and the data that the assistant reads, excluding secrets. Store <code>AI_API_KEY</code> as a cluster secret.</p>
          <CodeBlock title="cluster.toml" text={'[ai]\nendpoint = "https://llm.example.com/v1"\nmodel = "large"\napi_key = "${secrets.AI_API_KEY}"\n'} />
        </Card>
      </div>
    </>
  );
}

export function Assistant(): VNode {
  const live = useLive("/cluster/info", {}, SLOWLY);
  return (
    <>
      <PageHeader title="Assistant" description="Ask a language model about your services, logs and events. Answers may be inaccurate." />
      <Loaded of={live}>{({ assistant }) => (assistant ? <Conversation /> : <SetUp />)}</Loaded>
    </>
  );
}

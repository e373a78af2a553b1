/** A slow request whose input comes from a form, such as reading a repository. */
import { useRef, useState } from "preact/hooks";

export interface Asking<T> {
  readonly isAsked: boolean;
  readonly answer: T | undefined;
  readonly error: unknown;
  /** Sends the request, unless it is running or has succeeded. */
  readonly ask: () => Promise<T>;
  /** The same, for callers that only display the result. */
  readonly start: () => void;
}

/** `question` identifies the input. Results of earlier questions are dropped. */
export function useAnswer<T>(question: string, request: () => Promise<T>): Asking<T> {
  const [last, setLast] = useState<{ readonly of: string; readonly answer?: T; readonly error?: unknown }>();
  const running = useRef<{ readonly of: string; readonly answer: Promise<T> }>(undefined);

  const ask = (): Promise<T> => {
    if (running.current?.of === question) return running.current.answer;

    const own = { of: question, answer: request() };
    running.current = own;
    setLast({ of: question });
    own.answer.then((answer) => { if (running.current === own) setLast({ of: question, answer }); }, (error: unknown) => {
      if (running.current !== own) return;
      running.current = undefined;
      setLast({ of: question, error });
    });
    return own.answer;
  };

  const current = last?.of === question ? last : undefined;
  return { isAsked: current !== undefined, answer: current?.answer, error: current?.error, ask, start: () => { ask().catch(() => undefined); } };
}

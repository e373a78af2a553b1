// A handler of wasi:http/proxy for componentize-js. It sends the request on to the URL in its header X-Target, and returns the answer.
async function answer(request) {
  const target = request.headers.get("x-target");
  if (!target) return new Response("Hello from js\n");
  const send = (body) => fetch(target, { method: request.method, headers: { "x-from": "js" }, body });
  try {
    if (request.headers.has("x-twice")) {
      const both = await Promise.all([send(), send()]);
      return new Response((await Promise.all(both.map((one) => one.text()))).join(""));
    }
    const reply = await send(request.method === "POST" ? request.body : undefined);
    return new Response(reply.body, { status: reply.status, headers: { "x-seen": reply.headers.get("x-seen") ?? "" } });
  } catch (error) {
    return new Response(String(error), { status: 502 });
  }
}

addEventListener("fetch", (event) => event.respondWith(answer(event.request)));

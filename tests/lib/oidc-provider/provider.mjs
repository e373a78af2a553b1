// A certified provider of OpenID Connect, with its defaults and its pages for development.
// Prints its issuer. Any name and password log in; the groups come with the scope `teams`, and only from the UserInfo endpoint.
import { createServer } from "node:http";
import Provider from "oidc-provider";

const server = createServer().listen(0, "127.0.0.1", () => {
  const issuer = `http://localhost:${server.address().port}`;
  const provider = new Provider(issuer, {
    clients: [{ client_id: "orca", client_secret: process.env.CLIENT_SECRET, redirect_uris: [process.env.REDIRECT_URI] }],
    claims: { openid: ["sub"], profile: ["preferred_username"], email: ["email"], teams: ["groups"] },
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, preferred_username: sub, groups: ["ops"] }) }),
  });
  provider.use(async (context, next) => {
    await next();
    if (typeof context.body === "string") context.body = context.body.replace(/@import url\([^)]*\);/g, ""); // a font of another host
  });
  server.on("request", provider.callback());
  console.log(`issuer ${issuer}`);
});

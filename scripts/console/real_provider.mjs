// Runs the npm package oidc-provider on loopback. Prints its issuer, and then reads the console's redirect URI.
// Arguments: the folder with node_modules, a certificate, its key, the client's id and its secret.

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";

const [folder, certificate, key, clientId, secret] = process.argv.slice(2);
const { default: Provider } = await import(createRequire(`${folder}/`).resolve("oidc-provider"));

const server = createServer({ cert: readFileSync(certificate), key: readFileSync(key) });
await once(server.listen(0, "127.0.0.1"), "listening");
const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
const issuer = `https://localhost:${port}`;
console.log(issuer);

// The broker needs the issuer for its start, and the provider needs the broker's port for its client.
const configured = once(createInterface({ input: process.stdin }), "line").then(([redirect]) => {
  const client = {
    client_id: clientId,
    client_secret: secret,
    redirect_uris: [redirect],
    grant_types: ["authorization_code", "refresh_token"],
  };
  const provider = new Provider(issuer, {
    clients: [client],
    claims: { openid: ["sub"], groups: ["groups"] },
    conformIdTokenClaims: false,
    findAccount: (/** @type {unknown} */ _, /** @type {string} */ sub) => ({
      accountId: sub,
      claims: () => ({ sub, groups: ["analysts"] }),
    }),
    pkce: { required: () => true },
    issueRefreshToken: () => true,
    rotateRefreshToken: true,
    ttl: { IdToken: 8 },
  });
  return provider.callback();
});
server.on("request", async (request, response) => {
  // Its login page would load a font from another host.
  response.setHeader("Content-Security-Policy", "style-src 'unsafe-inline'");
  (await configured)(request, response);
});

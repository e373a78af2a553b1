/** Creates and uses passkeys through the browser's WebAuthn API. */
import { send } from "../api/client.js";
import type { Schema } from "../api/types.js";

/** COSE identifiers of ES256, EdDSA and RS256. */
const ALGORITHMS = [-7, -8, -257];

export const PASSKEYS_UNAVAILABLE = "Passkeys require HTTPS and a hostname, such as orca.example.com.";

/** Browsers refuse passkeys for IP addresses. */
export function passkeysAvailable(): boolean {
  return "PublicKeyCredential" in window && !/^[\d.]+$|^\[/.test(location.hostname);
}

function toBase64(data: ArrayBuffer): string {
  return btoa(String.fromCharCode(...new Uint8Array(data)));
}

function fromBase64(text: string): BufferSource {
  return Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
}

async function newChallenge(): Promise<BufferSource> {
  return new TextEncoder().encode((await send("POST", "/session/challenge", {})).challenge);
}

function explain(error: unknown): never {
  const name = error instanceof DOMException ? error.name : "";
  if (name === "NotAllowedError") throw new Error("The passkey request was canceled or timed out.");
  if (name === "InvalidStateError") throw new Error("This authenticator already has a passkey for your account.");
  throw error;
}

/** `existing` lists the user's credential IDs, which an authenticator would otherwise overwrite. */
export async function createPasskey(user: Schema<"User">, name = "", existing: readonly string[] = []): Promise<Schema<"PasskeyRegistration">> {
  const publicKey: PublicKeyCredentialCreationOptions = {
    challenge: await newChallenge(),
    rp: { name: "orca" },
    user: { id: fromBase64(user.handle), name: user.name, displayName: user.name },
    pubKeyCredParams: ALGORITHMS.map((alg) => ({ type: "public-key", alg })),
    authenticatorSelection: { residentKey: "required", userVerification: "required" },
    excludeCredentials: existing.map((id) => ({ type: "public-key", id: fromBase64(id) })),
  };
  const credential = (await navigator.credentials.create({ publicKey }).catch(explain)) as PublicKeyCredential;

  const response = credential.response as AuthenticatorAttestationResponse;
  return { name, algorithm: response.getPublicKeyAlgorithm(), client_data: toBase64(response.clientDataJSON), authenticator_data: toBase64(response.getAuthenticatorData()) };
}

export async function signWithPasskey(): Promise<Schema<"PasskeyLogin">> {
  const publicKey: PublicKeyCredentialRequestOptions = { challenge: await newChallenge(), userVerification: "required" };
  const credential = (await navigator.credentials.get({ publicKey }).catch(explain)) as PublicKeyCredential;

  const response = credential.response as AuthenticatorAssertionResponse;
  return { id: toBase64(credential.rawId), client_data: toBase64(response.clientDataJSON), authenticator_data: toBase64(response.authenticatorData), signature: toBase64(response.signature) };
}

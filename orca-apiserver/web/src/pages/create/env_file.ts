/** Turns a pasted .env file into rows of variables. The API parses it. */
import { send } from "../../api/client.js";
import { isSecret, namesSecret, type Variable } from "./proposals.js";

/** `secretNames` are the variables that are secret already. They stay secret, and so does every value that contains a secret one. */
export async function readEnvFile(text: string, secretNames: readonly string[]): Promise<readonly Variable[]> {
  const { variables } = await send("POST", "/env-file/parse", {}, { text });
  const secret = new Set(variables.filter((one) => !namesSecret(one.value) && (secretNames.includes(one.name) || isSecret(one))).map(({ name }) => name));

  /* A Set also iterates over what is added meanwhile, so this follows chains of references. */
  for (const name of secret) {
    const own = variables.find((one) => one.name === name);
    for (const source of variables.filter((one) => one.value === own?.value && own.uses.includes(one.name))) secret.add(source.name);

    for (const user of variables.filter(({ uses }) => uses.includes(name))) {
      if (namesSecret(user.value)) throw new Error(`${user.name} combines \${secrets.…} with the value of ${name}, which would be stored as plain text. Use \${secrets.…} for both.`);
      secret.add(user.name);
    }
  }

  return variables.map(({ name, value }) => (secret.has(name) ? { name, value, isSecret: true } : { name, value }));
}

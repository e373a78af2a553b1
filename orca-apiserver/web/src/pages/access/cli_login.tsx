/** Approves `orcactl login`. The server verifies the ticket, including the device and IP address that this page displays. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import { session } from "../../api/session.js";
import type { Schema } from "../../api/types.js";
import { UserLogin } from "../../login/user_login.js";
import { address, navigate, type PageProps } from "../../ui/address.js";
import { Form, TextField } from "../../ui/form.js";
import { Card, Empty, Facts, PageHeader } from "../../ui/layout.js";
import { Notice } from "../../ui/notice.js";
import { Loaded, useLive } from "../../ui/use_live.js";

function Approval({ ticket, account }: { readonly ticket: string; readonly account: Schema<"Account"> }): VNode {
  const [code, setCode] = useState("");
  const [isApproved, setApproved] = useState(false);
  const [, device, from] = /^\d+\.[0-9a-f]+_([\w-]+)_([\w.:]+)\.[0-9a-f]{32}$/.exec(ticket) ?? [];
  if (!device) return <Empty icon="terminal" title="This link is incomplete" command={`orcactl login --web ${location.host}`}>Open the whole link that this command prints.</Empty>;
  if (isApproved) return <Notice tone="good" title="Login approved">You can return to your terminal.</Notice>;
  if (!account.recent_login && !account.single_sign_on) return <Card title="Log in with your user account to continue"><UserLogin user={account.user?.name ?? ""} /></Card>;

  const approve = async (): Promise<void> => {
    await send("POST", "/account/tokens", {}, { ticket, code });
    setApproved(true);
  };
  return (
    <Card>
      <Form submit="Approve" onSubmit={approve} onCancel={() => { navigate(address("account")); }}>
        <Notice tone="warning" title="Approve only a login that you started">The device gets all your permissions. Never enter a code that someone sent you.</Notice>
        <Facts of={{ User: session()?.name, Device: device, "IP address": from }} />
        <TextField id="code" label="Code from your terminal" required placeholder="XXXX-XXXX" value={code} onChange={setCode} />
      </Form>
    </Card>
  );
}

export function CliLogin({ parts: [ticket = ""] }: PageProps): VNode {
  const live = useLive("/account", {});
  return <><PageHeader title="Approve a CLI login" /><Loaded of={live}>{(account) => <Approval ticket={ticket} account={account} />}</Loaded></>;
}

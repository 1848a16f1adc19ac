// A page in Chromium that speaks STOMP with the Spring application, which relays it to the broker.
import { fileURLToPath } from "node:url";
import type * as stompjs from "@stomp/stompjs";
import { chromium } from "playwright-core";
import * as test from "./report.js";

declare const StompJs: typeof stompjs;
declare function report(flow: string, event: string, detail?: unknown): Promise<void>;
declare function stopped(): Promise<boolean>;

/** Runs in the page. */
async function chat(): Promise<void> {
  const pause = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 100));
  let receipts = 0;
  let sent = 0;

  /** Sends until the test says stop, or throws when the session ends. */
  async function session(client: stompjs.Client): Promise<void> {
    const ended = new Promise<never>((_, reject) => {
      client.onStompError = (frame) => reject(new Error(`${frame.headers.message} ${frame.body}`.trim()));
      client.onWebSocketClose = () => reject(new Error("the socket is closed"));
    });
    const until = (begin: (done: () => void) => void): Promise<void> => Promise.race([new Promise<void>(begin), ended]);
    const confirmed = (send: (receipt: string) => void): Promise<void> =>
      until((done) => {
        const receipt = String(++receipts);
        client.watchForReceipt(receipt, () => done());
        send(receipt);
      });
    const subscribe = (destination: string, ack: string, handle: stompjs.messageCallbackType): Promise<void> =>
      confirmed((receipt) => client.subscribe(destination, handle, { receipt, ack }));
    const send = (destination: string, body: string): Promise<void> =>
      confirmed((receipt) => client.publish({ destination, body, headers: { receipt, persistent: "true" } }));

    await until((done) => {
      client.onConnect = () => done();
      client.activate();
    });
    const echoes = new Map<string, () => void>();
    await subscribe("/queue/notes", "client-individual", (message) => {
      void report("relay-queue", "received", message.body);
      message.ack();
    });
    await subscribe("/topic/chat", "auto", (message) => {
      void report("relay-topic", "received", message.body);
      echoes.get(message.body)?.();
    });
    await subscribe("/topic/ticks", "auto", (message) => {
      for (const event of ["received", "confirmed"]) void report("relay-ticks", event, message.body);
    });
    while (!(await stopped())) {
      const number = String(++sent);
      await send("/queue/notes", number);
      await report("relay-queue", "confirmed", number);
      // A topic's subscription ends with the session. While that lasts, a lost message would block this loop.
      await Promise.all([until((done) => echoes.set(number, done)), send("/topic/chat", number)]);
      await report("relay-topic", "confirmed", number);
      await pause();
    }
    for (const flow of ["relay-queue", "relay-topic", "relay-ticks"]) await report(flow, "finished");
    await ended;
  }

  for (; ; await pause()) {
    const client = new StompJs.Client({ brokerURL: `ws://${location.host}/stomp`, reconnectDelay: 0 });
    await session(client).catch((error) => report("relay-queue", "failed", error));
    await client.deactivate({ force: true });
  }
}

const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args: ["--disable-gpu", "--disable-quic"] });
const page = await browser.newPage();
await page.exposeFunction("report", test.report);
await page.exposeFunction("stopped", test.stopped);
await page.goto(`http://${process.env.WEB_ADDRESS}/`);
await page.addScriptTag({ path: fileURLToPath(new URL("../node_modules/@stomp/stompjs/bundles/stomp.umd.js", import.meta.url)) });
await page.evaluate(chat);

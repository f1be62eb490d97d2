"""Receives the messages of the webhook."""
import base64
import hashlib
import hmac
import http.server
import json
import threading
import time

KEY = b"\xfb\xff\xfe\0 a key with all kinds of bytes"
SECRET = b"whsec_" + base64.b64encode(KEY)


class Receiver(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    got, bad = [], []
    logins = set()
    works = threading.Event()
    refused = threading.Event()
    pause = 0  # before each answer

    def log_message(self, *_):
        pass

    def do_GET(self):
        self.send_error(404)  # for an import that fails

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        wanted = "sha256=" + hmac.new(SECRET, body, hashlib.sha256).hexdigest()
        if self.headers.get("X-Tessera-Signature") != wanted:
            Receiver.bad.append(self.headers.get("X-Tessera-Signature"))
        sent = self.headers.get("webhook-timestamp", "0")
        signed = hmac.digest(KEY, f"{self.headers['webhook-id']}.{sent}.".encode() + body, "sha256")
        if self.headers["webhook-signature"] != "v1," + base64.b64encode(signed).decode() or abs(int(sent) - time.time()) > 300:
            Receiver.bad.append(self.headers["webhook-signature"])
        Receiver.logins.add(self.headers["Authorization"])
        if Receiver.works.is_set():
            Receiver.got.append(json.loads(body))
        else:
            Receiver.refused.set()
        time.sleep(Receiver.pause)
        self.send_response(204 if Receiver.works.is_set() else 500)
        self.send_header("Content-Length", "0")
        self.end_headers()

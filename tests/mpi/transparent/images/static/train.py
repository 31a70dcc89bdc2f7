"""Logs to wandb offline, and prints the history that wandb's Go helper has stored."""
import glob
import time

import wandb
from wandb.proto.wandb_internal_pb2 import Record
from wandb.sdk.internal.datastore import DataStore

with wandb.init(mode="offline") as run, open("log", "a") as log:
    for step in range(100):
        run.log({"loss": 1 / (step + 1), "padding": "x" * 4000})
        print(step, file=log, flush=True)
        time.sleep(0.04)

(path,) = glob.glob("wandb/offline-run-*/*.wandb")
store = DataStore()
store.open_for_scan(path)
while data := store.scan_data():
    for item in Record.FromString(data).history.item:
        if "loss" in (item.key, *item.nested_key):
            print(item.value_json)

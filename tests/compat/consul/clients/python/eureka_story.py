"""Registers at the Eureka URL in its argument, and keeps printing the addresses of the application "web"."""

import sys
import time

from py_eureka_client import eureka_client

client = eureka_client.init(eureka_server=sys.argv[1], app_name="story", instance_host="localhost", instance_ip="127.0.0.1")
while True:
    print("[" + " ".join(each.ipAddr for each in client.applications.get_application("WEB").up_instances) + "]", flush=True)
    time.sleep(0.5)

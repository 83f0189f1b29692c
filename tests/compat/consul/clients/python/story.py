"""The story of programs_test.py, with py-consul. The argument is the port."""

import sys

import consul

client = consul.Consul(port=int(sys.argv[1]))
session = client.session.create(ttl=30, lock_delay=0)
assert client.kv.put("lock", "python", acquire=session)
client.agent.service.register("story", port=80, check=consul.Check.ttl("60s"))
assert client.agent.check.ttl_pass("service:story")
print("ready", flush=True)
index, entry = None, None
while entry is None:
    index, entry = client.kv.get("go", index=index)
assert client.session.renew(session)["ID"] == session
assert len(client.health.service("story", passing=True)[1]) == 1
assert client.kv.put("lock", "", release=session)
assert client.agent.service.deregister("story")

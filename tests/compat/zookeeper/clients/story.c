// An ephemeral node, a watch and a multi with the C client, for programs_test.py.

#include <assert.h>
#include <semaphore.h>
#include <stdio.h>
#include <zookeeper/zookeeper.h>

static sem_t created;

static void OnEvent(zhandle_t* client, int type, int state, const char* path, void* context) {
  if (type == ZOO_CREATED_EVENT) sem_post(&created);
}

int main(int argc, char** argv) {
  sem_init(&created, 0, 0);
  zhandle_t* client = zookeeper_init(argv[1], OnEvent, 30000, NULL, NULL, 0);
  struct Stat stat;
  zoo_add_auth(client, "digest", "u:p", 3, NULL, NULL);
  assert(zoo_create(client, "/lock", NULL, -1, &ZOO_OPEN_ACL_UNSAFE, 0, NULL, 0) == ZOK);
  assert(zoo_create(client, "/lock/c", "", 0, &ZOO_CREATOR_ALL_ACL, ZOO_EPHEMERAL, NULL, 0) == ZOK);
  assert(zoo_exists(client, "/go", 1, &stat) == ZNONODE);
  fputs("ready\n", stderr);

  sem_wait(&created);
  zoo_op_t operations[2];
  zoo_op_result_t results[2];
  zoo_check_op_init(&operations[0], "/go", 0);
  zoo_set_op_init(&operations[1], "/lock/c", "x", 1, 0, &stat);
  assert(zoo_multi(client, 2, operations, results) == ZOK && stat.ephemeralOwner == zoo_client_id(client)->client_id);
  assert(zoo_multi(client, 2, operations, results) == ZBADVERSION);
  return zookeeper_close(client);
}

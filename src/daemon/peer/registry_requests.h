/* registry_requests.h - sends a daemon's updates of the registry to the mupdate server, for registry_sync.c. */
#ifndef ROOST_PEER_REGISTRY_REQUESTS_H
#define ROOST_PEER_REGISTRY_REQUESTS_H

#include "mupdate_client.h"

/* These two are for any thread. A request is freed when registry_answer() has got its result under ID. */
struct registry_request *registry_request_new(uint64_t id, struct bytes text);
void registry_request_refuse(struct registry_request *r, struct bytes reason);
/* The level of the mupdate server that was connected last, or 0. Any thread. */
unsigned registry_requests_level(void);

/* The rest is for the loop of the client C, which is NULL after the daemon has stopped using it. */
void registry_requests_use(struct mupdate_client *c);
/* It has connected. */
void registry_requests_note_level(void);
/* Whether it is connected to a mupdate server that has a registry. */
bool registry_requests_have_server(void);
void registry_requests_send(void *request);

#endif

/* server_addresses.h - where the masters of the murder's servers serve IMAP, as the directory tells. Any thread. */
#ifndef ROOST_BACKEND_USER_SERVER_ADDRESSES_H
#define ROOST_BACKEND_USER_SERVER_ADDRESSES_H

#include "arena.h"
#include "node_line.h"

struct server_addresses;

struct server_addresses *server_addresses_new(void);
/* Sets *A to NULL; NULL is allowed. */
void server_addresses_free(struct server_addresses **a);

/* What the directory tells (mupdate_client.h). */
void server_addresses_note_master(struct server_addresses *a, struct bytes server, struct bytes master);
void server_addresses_note_member(struct server_addresses *a, const struct node_line *n);

/* False: SERVER has no master that is connected. */
bool server_addresses_find(struct server_addresses *a, const char *server, char address_r[SERVICE_ADDRESS_MAX + 1]);
/* Whether SERVER runs Roost, even if it has no master now. */
bool server_addresses_is_known(struct server_addresses *a, const char *server);
/* The servers that have a master, in lower case, in ARENA. The list ends with NULL. */
const char *const *server_addresses_list(struct server_addresses *a, struct arena *arena);

#endif

/* roster.h - who belongs to the murder, as the mupdate server said last. Every daemon keeps this, so that it can
 * show the murder while the mupdate server is away. Any thread; arguments are copied. */
#ifndef ROOST_PEER_ROSTER_H
#define ROOST_PEER_ROSTER_H

#include "config.h"
#include "node_line.h"

enum roster_kind { ROSTER_TOOL, ROSTER_MUPDATE, ROSTER_MEMBER, ROSTER_FRONTEND };

struct roster;

/* SELF: what this process is. C has its name. */
struct roster *roster_new(enum roster_kind self, const struct config *c);
void roster_free(struct roster **r);

/* What the mupdate server tells. R may be NULL. MUPDATE_SERVER is the word of that key that has answered. */
void roster_connected(struct roster *r, struct bytes mupdate_server);
void roster_disconnected(struct roster *r, const char *why);
/* Its own addresses, as services_write() has them. */
void roster_note_directory(struct roster *r, struct bytes services);
void roster_note_awaited(struct roster *r, struct bytes servers);
void roster_note_node(struct roster *r, const struct node_line *n);
/* The mupdate server has answered a command, so a list that it was sending is complete. */
void roster_note_answer(struct roster *r);
void roster_forget_frontend(struct roster *r, struct bytes name);
void roster_note_term(struct roster *r, struct bytes server, uint64_t epoch, struct bytes master, struct bytes in_sync);

/* Whether a frontend has advertised an address on HOST. */
bool roster_has_frontend_on(struct roster *r, struct bytes host);

/* Append all as one JSON object: the facts of health.h, before any daemon was asked. */
void roster_json(struct roster *r, struct buffer *to);
/* Whether this daemon's first attempt to join the mupdate server is still under way. */
bool roster_is_joining(struct roster *r);
/* Append "lost_s" to a JSON object: for how long this process has known of each absence. */
void roster_lost_json(struct roster *r, struct buffer *to);

#endif

/* cluster.h - a command's questions to the directory about servers, daemons and mailboxes. Functions that take a
 * configuration block, and use the shared link (directory_link.h). Their callbacks run on that link's thread, and must
 * not ask the directory themselves. */
#ifndef ROOST_VERBS_CLUSTER_H
#define ROOST_VERBS_CLUSTER_H

#include "arena.h"
#include "config.h"
#include "mupdate_client.h"

struct cluster_server {
	char *name, *master, *in_sync; /* MASTER is empty while there is none */
	uint64_t epoch;
};

/* A member or frontend. */
struct cluster_node {
	char *server, *name; /* SERVER is empty for a frontend */
	struct services at;
	bool is_up; /* connected to the directory */
};

/* Sorted by name. */
struct cluster {
	struct arena arena; /* of the texts */
	struct cluster_server *servers;
	struct cluster_node *members, *fronts;
	size_t server_count, member_count, front_count;
	char *awaited; /* servers that have yet to tell which mailboxes they have, separated by blanks; NULL: nobody
	                  said */
};

/* Ask the mupdate server that CONFIG names. False with WHY: not reached, not let in, or it does not offer the
 * extension. The caller ends with cluster_fini(). */
bool cluster_read(const struct config *config, struct cluster *c, struct fault *why);
void cluster_fini(struct cluster *c);
/* The same for a command that names the server NAME, which is stored in *SERVER_R, or NULL if it does not exist. It
 * also fails if cluster_check_not_pending() does. */
bool cluster_read_for_server(const struct config *config, struct bytes name, struct cluster *c,
                             const struct cluster_server **server_r, struct fault *why);
/* Like cluster_read(), but into ROSTER. */
bool cluster_read_roster(const struct config *config, struct roster *roster, struct fault *why);

/* The following functions search C, and return NULL if there is no match. The case of a server's name is ignored. */
const struct cluster_server *cluster_server(const struct cluster *c, struct bytes name);
/* The member NAME of SERVER, or the frontend NAME if SERVER is empty. */
const struct cluster_node *cluster_node(const struct cluster *c, struct bytes server, struct bytes name);
/* The member that has SERVER's term. It may be down, and it has no addresses if it is Cyrus. */
const struct cluster_node *cluster_master(const struct cluster *c, struct bytes server);
/* The addresses of that member, if it is connected to the directory. */
const struct services *cluster_connected_master(const struct cluster *c, struct bytes server);
/* The first member of SERVER, or the first frontend, that is connected to the directory. */
const struct cluster_node *cluster_connected_member(const struct cluster *c, struct bytes server);
const struct cluster_node *cluster_connected_frontend(const struct cluster *c);
bool cluster_is_member_up(const struct cluster *c, const char *server, const char *member);
/* Whether SERVER has yet to report its mailboxes. */
bool cluster_awaits(const struct cluster *c, struct bytes server);

/* A mupdate server that has restarted lists a server of Roost without members until they connect. The members of other
 * mail servers come from its configuration, and have no addresses. */
enum server_kind { SERVER_UNKNOWN, SERVER_ROOST, SERVER_FOREIGN };
enum server_kind cluster_server_kind(const struct cluster *c, struct bytes server);
/* Call this before reporting that SERVER does not exist. False with a temporary fault in WHY: the directory is new or
 * was lost, and waits for the server's first connection. */
bool cluster_check_not_pending(const struct cluster *c, struct bytes server, struct fault *why);

/* Send one command and wait for its answer at most TIMEOUT_MS. RECORD gets the records that come for it (NULL: none).
 * False with WHY: no answer, or NO or BAD with the server's text. */
bool cluster_command(const struct config *config, const char *verb, const struct bytes *args, size_t count,
                     uint64_t timeout_ms, mupdate_record_fn *record, void *arg, struct fault *why);

/* The same for the mailboxes whose names begin with PREFIX. An earlier release, or Cyrus, sends all others too. */
bool cluster_list(const struct config *config, struct bytes prefix, uint64_t timeout_ms, mupdate_record_fn *record,
                  void *arg, struct fault *why);

/* The same for the mailboxes at and below ROOT. */
bool cluster_list_tree(const struct config *config, struct bytes root, uint64_t timeout_ms, mupdate_record_fn *record,
                       void *arg, struct fault *why);
/* The same for the mailboxes of SERVER. */
bool cluster_list_server(const struct config *config, struct bytes server, uint64_t timeout_ms,
                         mupdate_record_fn *record, void *arg, struct fault *why);

struct cluster_record {
	bool exists;
	bool is_active; /* otherwise the name is at most reserved */
	char server[256];
};
/* Read the directory's present record of the mailbox NAME, regardless of awaited servers. */
bool cluster_look_up(const struct config *config, struct bytes name, struct cluster_record *record_r,
                     struct fault *why);

/* Give RECORD the record of NAME, if there is one. False with WHY also if there is none while a server is awaited,
 * which may have the mailbox. */
bool cluster_find(const struct config *config, struct bytes name, mupdate_record_fn *record, void *arg,
                  struct fault *why);

/* Call this before reporting that NAME, which a list lacked, does not exist. False with WHY: that is not certain. */
bool cluster_confirm_absence(const struct config *config, struct bytes name, struct fault *why);
/* Warn on standard error that THINGS, such as "users", may be missing from the output while servers are awaited. */
void cluster_warn_of_awaited(const struct cluster *c, const char *things);

/* Write the location of the active mailbox NAME, if there is one, to the empty buffer LOCATION. False with WHY also if
 * its server is awaited, because the record may then be from an old copy of the directory. */
bool cluster_locate(const struct config *config, struct bytes name, struct buffer *location, struct fault *why);

/* Append the name by which USER is called in the murder, whatever capitals he is written with: that under which the
 * directory has an INBOX, else the canonical one (user_name.h). False with WHY: the directory has not answered, so the
 * name is only a guess. */
bool cluster_spell_user(const struct config *config, struct bytes user, struct buffer *to, struct fault *why);

/* Send VERB for each of the COUNT ARGS, many at a time. TIMEOUT_MS applies to each answer. A refusal does not stop the
 * others, and WHY describes the first. */
bool cluster_command_each(const struct config *config, const char *verb, const struct bytes *args, size_t count,
                          uint64_t timeout_ms, struct fault *why);

#endif

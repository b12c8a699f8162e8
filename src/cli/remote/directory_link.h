/* directory_link.h - the connection with which a command reaches the directory.
 *
 * A process has one shared link, which logs in at its first use and then stays connected. All questions of a command,
 * and all commands of an API request, therefore cost one login. Commands rarely use it directly: cluster.h reads
 * servers and mailboxes through it, and registry_remote.h the registry.
 *
 * The MUPDATE client runs on the link's own thread, so that it notices a lost connection while the command is busy
 * elsewhere. A caller first calls directory_link_connect(), which tests a kept connection with NOOP and replaces it if
 * it has died. It then makes calls, each of which blocks until its commands are answered. A command is sent at most
 * once: after a loss or a timeout, the connection is closed and the call reports that its outcome is unknown.
 *
 * Any thread may use a link, but calls take turns. Work that must neither wait for others nor delay them gets a link of
 * its own. A link does not survive fork(), so disconnect it before forking a child that does not exec. */
#ifndef ROOST_CLI_DIRECTORY_LINK_H
#define ROOST_CLI_DIRECTORY_LINK_H

#include "mupdate_client.h"

#define DIRECTORY_CONNECT_MS 5000

struct directory_link;

struct directory_link *directory_link_shared(void);
/* Make a separate link. ROSTER, unless it is NULL, receives the state of the cluster until the link is freed. */
struct directory_link *directory_link_new(struct roster *roster);
/* Sets *L to NULL; NULL is allowed. */
void directory_link_free(struct directory_link **l);

/* A copy of CONFIG whose only mupdate server is SERVER. The caller frees it. */
struct config *directory_config_of_one(const struct config *config, struct bytes server);
/* Whether a mupdate server accepts a connection. Unlike connecting, this fails immediately if none runs. */
bool directory_is_listening(const struct config *config, struct fault *why);
/* Make sure that L has a working connection with the servers and the account of CONFIG, which is copied. It tries for
 * DIRECTORY_CONNECT_MS. */
bool directory_link_connect(struct directory_link *l, const struct config *config, struct fault *why);
/* Log out and end the link's thread. The link can be connected again. */
void directory_link_disconnect(struct directory_link *l);
/* A number that differs for each connection of L, or 0 while it has none. */
unsigned directory_link_connection(const struct directory_link *l);
/* The level of the extension (mupdate_client.h) on the latest connection. */
unsigned directory_link_level(const struct directory_link *l);

enum directory_outcome {
	DIRECTORY_PENDING,
	DIRECTORY_OK,
	DIRECTORY_REFUSED,
	DIRECTORY_UNKNOWN_COMMAND,
	DIRECTORY_LOST, /* after this and the next, a change may or may not have been made */
	DIRECTORY_LATE,
};

struct directory_command {
	const char *word;
	const struct bytes *args;
	size_t count;
};

/* A call is made once. Its callbacks run on the link's thread while the caller waits, and never after its end. They
 * must not make another call on that link. */
struct directory_call {
	const struct directory_command *commands; /* they are pipelined, so a refusal does not stop the later ones */
	size_t count;
	uint64_t timeout_ms;       /* for each answer */
	mupdate_record_fn *record; /* may be NULL */
	/* If this is set, XWATCH precedes the commands. Only the events about servers, nodes and jobs are passed on. */
	const struct mupdate_client_events *watch;
	void *arg;
	struct buffer *text;  /* if set, it receives the text of the first refusal, or else of the last answer */
	bool follows_changes; /* begin an update stream first; only on a separate link */
	bool is_open_ended;   /* the call lasts until a callback ends it, and its connection is then closed */

	/* These belong to the link. */
	struct directory_link *link;
	enum directory_outcome outcome, refusal;
	size_t sent, unanswered;
};

enum directory_outcome directory_link_call(struct directory_link *l, struct directory_call *call);

/* The following are for the callbacks of an open-ended call. */

/* False: the connection is lost, and DONE is not called. Otherwise it is called even if the call ends first. */
bool directory_call_send(struct directory_call *call, struct directory_command command, mupdate_done_fn *done,
                         void *arg);
void directory_call_set_timeout(struct directory_call *call, uint64_t ms);
/* The first outcome counts. */
void directory_call_end(struct directory_call *call, enum directory_outcome outcome);
bool directory_call_is_over(const struct directory_call *call);

#endif

/* queue_service.h - the parts of `roost queue serve`, which gives the frontend access to Postfix's queue and log.
 *
 * Each request has a process of its own. It starts as root, and becomes the queue's owner before it reads any mail. */
#ifndef ROOST_CLI_QUEUE_SERVICE_H
#define ROOST_CLI_QUEUE_SERVICE_H

#include <sys/types.h>

#include "postfix_file.h"
#include "queue_request.h"

#define QUEUE_MAX_DIRECTORY 32 /* bytes of the path of a message's directory within the queue */

/* Of `roost queue serve-copies`, relative to the queue's directory. */
#define COPY_DIR "roost"
#define COPY_IDENTITY_FILE COPY_DIR "/identity"
#define COPY_CONTROL_SOCKET COPY_DIR "/control"

struct postfix_queue {
	char *directory;
	uid_t owner;
	uint64_t needed_space; /* with fewer free bytes, Postfix refuses mail */
};

/* ---- queue_process.c ---- */

/* Ask Postfix for its settings. The caller frees DIRECTORY in any case. */
bool postfix_queue_find(struct postfix_queue *queue_r, struct fault *why);
/* Give up root for good. Only a reader of the journal KEEPS_GROUPS. */
bool queue_drop_privileges(const struct postfix_queue *q, bool keeps_groups, struct fault *why);
/* Start a program of PATH. Its INPUT and OUTPUT are descriptors, or -1 for none. Returns -1 with WHY. */
pid_t queue_spawn(const char *const *argv, int input, int output, struct fault *why);
/* Wait for it, and return whether it has succeeded. */
bool queue_await(pid_t pid);
/* Write all of DATA to a pipe or socket. */
bool queue_write(int fd, struct bytes data);
/* Append input up to its end. Returns false after an error, or after more than LIMIT bytes. */
bool queue_read(int fd, size_t limit, struct buffer *to);
/* Send REQUEST to `roost queue serve-copies`. Returns the connection, or -1 if the service does not run. */
int queue_ask_copy_service(const struct postfix_queue *q, const char *request);

/* ---- queue_scan.c ---- */

enum queued_state { QUEUED_WAITING, QUEUED_DEFERRED, QUEUED_HELD };
extern const char *const queued_states[];

struct queued_file {
	const char *id;
	enum queued_state state;
	int directory;              /* a descriptor */
	const char *directory_path; /* relative to the queue's */
};

/* Receives a file that is lent for the call, and returns false to stop the scan. */
typedef bool queue_scan_fn(void *arg, const struct queued_file *file);
/* Call FN for each message. Postfix moves files meanwhile, so one may come twice or be missed. Returns false with WHY
 * if a directory cannot be read. */
bool queue_scan(const struct postfix_queue *q, queue_scan_fn *fn, void *arg, struct fault *why);
/* Read the envelope into A. Returns false if the file is gone, or is still being written. */
bool queued_file_read(const struct queued_file *file, struct arena *a, struct postfix_envelope *envelope_r);
/* The content of the complete queue file at PATH, until A is freed. Empty: there is none. */
struct bytes queue_load_message(const char *path, struct arena *a);
/* The log of the message's deferrals, in A; empty if it has none. */
struct bytes queue_read_deferrals(const struct postfix_queue *q, const char *id, struct arena *a);
uint64_t queued_age_s(const struct postfix_envelope *e);

/* ---- queue_actions.c: each appends one JSON object, or returns false with WHY ---- */

bool queue_list(const struct postfix_queue *q, const struct queue_request *r, struct buffer *to, struct fault *why);
bool queue_change(const struct postfix_queue *q, const struct queue_request *r, struct buffer *to, struct fault *why);
/* Pass the request R for QUEUE_COPIES to `roost queue serve-copies`. */
bool queue_list_copies(const struct postfix_queue *q, const struct queue_request *r, struct buffer *to,
                       struct fault *why);

/* A list of messages that are not in this host's queue. It borrows R. */
struct queue_selection *queue_listing_begin(const struct queue_request *r);
/* Whether the message may match, so that its envelope is worth reading. */
bool queue_listing_wants(const struct queue_selection *s, const char *id, enum queued_state state);
void queue_listing_add(struct queue_selection *s, const char *id, enum queued_state state,
                       const struct postfix_envelope *e);
/* Append "messages", "matched" and "complete" to a JSON object, and free S. The messages end when TO is long. */
void queue_listing_end(struct queue_selection *s, bool is_complete, struct buffer *to);

/* ---- queue_streams.c: each writes lines of JSON to FD until the frontend disconnects, or fails with WHY ---- */

bool queue_stream_status(const struct postfix_queue *q, int fd, struct fault *why);
bool queue_stream_log(const struct postfix_queue *q, struct bytes cursor, int fd, struct fault *why);

#endif

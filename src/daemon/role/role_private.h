/* role_private.h - a daemon is restarted without refusing anybody: private to role/.
 *
 * 1. The new process asks the one that serves for its listening sockets (takeover.c, successor.c), and starts with
 * them. It accepts nobody yet.
 * 2. Once it can serve it says so. The old process stops accepting and confirms that; then the new one accepts who has
 *    connected meanwhile.
 * 3. The old process finishes its sessions (drain.c) and ends.
 *
 * If the new process ends before step 2, the old one notices that its connection is closed, and nothing has changed. If
 * the old one ends, the new one has the sockets and goes on. What they say to each other: docs/internals/formats.md "A
 * frontend's successor". All on the main thread. */
#ifndef ROOST_ROLE_PRIVATE_H
#define ROOST_ROLE_PRIVATE_H

#include "admin_port.h"
#include "role.h"
#include "supervisor_notice.h"

/* The socket in `configdirectory` at which a process awaits its successor. The caller frees. */
char *role_successor_path(const struct role *r);
/* How long either side waits for the other's next word. */
#define ROLE_ANSWER_MS 5000

/* role.c */
bool role_serve_admin(struct role *r, struct fault *why);
/* Accept connections: the role has started. */
void role_begin_serving(struct role *r);
/* End the sessions, and then the process. */
void role_stop_serving(struct role *r);

/* role_jobs.c */
extern struct runner_job *const role_jobs[];
/* Its bits of enum runner_process. */
unsigned role_process(const struct role *r);

/* role_facts.c. The admin port is about to answer. */
void role_facts_begin(struct role *r);

/* monitoring.c. Start: begin to send events, as IDENTITY. Finish metrics: turn the lines into a page. */
void monitoring_start(const struct role *r, const char *identity);
void monitoring_finish_metrics(struct buffer *page);

/* takeover.c. Begin: ask the process that serves for its sockets, if there is one. False with WHY: it does not answer,
 * or another process takes over. Finish: once this process can serve, take its place. Give up: leave it there. */
bool takeover_begin(struct role *r, struct fault *why);
void takeover_finish(struct role *r);
void takeover_give_up(struct role *r);

/* successor.c. Without a successor's socket this process serves all the same. SIGUSR2 has it run the program
 * that is now where this one was, with the same arguments; that takes over as any other process would. */
void successor_await(struct role *r);
bool successor_take_signals(struct role *r, struct fault *why);
void successor_await_no_more(struct role *r);

/* stop.c. SIGTERM or SIGINT has come. */
void stop_on_signal(void *role);
/* Close the listening sockets; connections go on. */
void stop_listening(struct role *r);

/* drain.c. Begin: accept nobody any more, and end when the last session has, or drain_timeout_s have passed. Open
 * admin: a Unix socket for who wants to know of this process, since another one answers at admin_listen. */
void drain_begin(struct role *r);
void drain_open_admin(struct role *r);
void drain_end(struct role *r);

/* supervisor.c */
bool supervisor_is_there(void);
/* Offer the sockets that it has passed to whoever listens (inherited.h). Returns the COUNT for the warning: clients of
 * a socket that nobody took wait for ever, since the supervisor keeps it open. */
size_t supervisor_take_sockets(void);
void supervisor_warn_unused(size_t count);

/* watchdog.c. It runs while this is the service's main process, if the supervisor asks for it. */
void watchdog_start(struct role *r);
void watchdog_stop(struct role *r);

/* await_network.c: block until this host has the addresses to listen at, at most for listen_wait_s. */
void role_await_network(const struct role *r);

/* free_memory.c. Call it every TRAFFIC_STEP_S seconds. */
void role_return_free_memory(void);

#endif

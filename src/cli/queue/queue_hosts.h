/* queue_hosts.h - sends a request to the mail queues of all frontends' hosts concurrently. The functions block. */
#ifndef ROOST_CLI_QUEUE_HOSTS_H
#define ROOST_CLI_QUEUE_HOSTS_H

#include <jansson.h>
#include <pthread.h>

#include "cluster.h"
#include "queue_request.h"

struct queue_host {
	const char *name; /* of its frontend */
	/* QUEUE_HOST_INCOMPLETE: not all messages were examined or changed. QUEUE_HOST_ABSENT: no `queue_socket`. */
	enum { QUEUE_HOST_ANSWERED, QUEUE_HOST_INCOMPLETE, QUEUE_HOST_FAILED, QUEUE_HOST_ABSENT } state;
	struct fault why; /* if it is incomplete or has failed */
	uint64_t count;   /* of the messages that match a list, or that were changed */
	json_t *messages; /* of a list; may be NULL */

	/* A failed host is lost if its copies wait for a takeover. A list then has the copies as its messages. */
	bool is_lost;
	uint64_t copies; /* that match */
	uint64_t takeover_in_s;

	/* Private. */
	const struct cluster_node *node; /* NULL: the frontend has been forgotten */
	const struct queue_hosts *all;
	pthread_t thread;
	bool has_thread;
};

struct queue_hosts {
	const struct config *config;
	const struct queue_request *request;
	struct cluster cluster;
	struct queue_host *at;
	size_t count;
	json_t *copies; /* private */
};

/* Ask all frontends, or only the one named HOST unless that is NULL, and add the copies of lost hosts. R must be valid.
 * Returns false with WHY if the frontends are not known; otherwise the caller calls queue_hosts_fini(). */
bool queue_hosts_ask(struct queue_hosts *hosts_r, const struct config *config, const struct queue_request *r,
                     const char *host, struct fault *why);
void queue_hosts_fini(struct queue_hosts *hosts);
/* Whether every host with a queue has done all of the work. If not, WHY names the others. */
bool queue_hosts_are_complete(const struct queue_hosts *hosts, struct fault *why);

/* Hold the mail that USER has submitted, or that members have sent for them, and add its number to *HELD. UNASKED is
 * set to the names of the frontends without a queue, which is no failure. Returns false with WHY if a host with a queue
 * may have more. */
bool queue_hold_user(const struct config *config, struct bytes user, uint64_t *held, struct buffer *unasked,
                     struct fault *why);

#endif

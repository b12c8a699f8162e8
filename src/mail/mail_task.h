/* mail_task.h - work for a user that runs as sequential code on a thread of its own, and may wait there.
 *
 * A task reads views and bodies directly. The functions of the mail layer that need a client's loop are run as *steps*,
 * for which the task waits. So a procedure of many changes needs no chain of callbacks. Users share the threads fairly
 * (POOL_TASK). */
#ifndef ROOST_MAIL_MAIL_TASK_H
#define ROOST_MAIL_MAIL_TASK_H

#include <stdatomic.h>

#include "mail_access.h"

struct mail_task {
	struct mail_user user; /* without a client */
	struct shard *shard;
	struct arena arena;       /* for the task's thread */
	const char *via, *peer;   /* for the log: the protocol, and the client's address */
	atomic_bool is_abandoned; /* nobody waits for the result, so long work should end */
};

/* T is zeroed. USER and PEER are copied; VIA is static. */
void mail_task_init(struct mail_task *t, struct shard *s, struct bytes user, const char *via, const char *peer);
void mail_task_fini(struct mail_task *t);
/* Call RUN(ARG) on a thread, and then DONE(ARG) on the shard's loop, from which this is called. */
void mail_task_start(struct mail_task *t, loop_fn *run, loop_fn *done, void *arg);

struct mail_step;
/* Begin a step on the loop. U has a client of its own. Either pass U and DONE to a function of the mail layer, or call
 * mail_step_end() now or later. */
typedef void mail_step_fn(struct mail_step *s, const struct mail_user *u, mail_done_fn *done);

/* It must not move during mail_task_run(). */
struct mail_step {
	mail_step_fn *start;
	void *arg;                     /* for START; the task's thread does not touch it meanwhile */
	struct operation_id operation; /* of its changes; number 0: they have none */
	bool is_repeated;              /* as in struct client */

	/* The result. The lists of ANSWER are in the task's arena, and its other pointers are NULL. */
	struct mail_error error;
	struct intent_answer answer;

	/* Private. */
	struct client client;
	struct mail_user user;
	struct step_batch *batch;
};

/* Start COUNT steps together, so that their changes share commits, and wait for all. Their order is not defined.
 * Returns whether all have succeeded. On the task's thread. */
bool mail_task_run(struct mail_task *t, struct mail_step *const *steps, size_t count);
/* End S with the error E, or successfully if that is NULL. Nothing of S may be used afterwards. On the loop. */
void mail_step_end(struct mail_step *s, const struct mail_error *e);
/* The step that C, the client of a step's user, belongs to. */
struct mail_step *mail_step_of(struct client *c);

/* A step that submits the struct intent at ARG, without any check of rights. Ids in it are tagged. */
mail_step_fn mail_step_submit;

#endif

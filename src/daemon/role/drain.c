/* drain.c - the last part of a daemon's life: it accepts nobody, and its sessions go on for a while.
 *
 * Whoever wants to know of a process that has a successor asks it at a Unix socket, since the successor answers at
 * admin_listen. Of several such processes the last one is found there. */
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "local_socket.h"
#include "log.h"
#include "role_private.h"

#define LOOK_MS 100
#define TELL_MS 60000
/* How many sessions are told to go at a look once their time is over: all of them would log in again at once. */
#define DISMISSED_AT_ONCE 100

struct drain {
	struct timer *look;
	uint64_t since_ms, told_ms;
	uint64_t most, dismissed; /* sessions: at the beginning, and told to go */
	struct admin *admin;      /* NULL: none */
	char *path;               /* of its socket */
	ino_t file;
};

static uint64_t sessions_left(const struct role *r)
{
	uint64_t count = 0;

	for (size_t i = 0; i < ROLE_SERVICES_MAX; i++)
		count += r->listeners[i] != NULL ? listener_count(r->listeners[i]) : 0;
	return count;
}

/* The last ones are told as at any stop. */
static void dismiss_some(struct role *r, uint64_t left)
{
	struct drain *d = r->drain;

	if (d->dismissed == 0)
		log_event(LOG_INFO, "role.drain.ended", LOG_U64("sessions", left));
	if (left <= DISMISSED_AT_ONCE || d->dismissed >= d->most || r->class->dismiss == NULL) {
		role_stop_serving(r);
		return;
	}
	r->class->dismiss(r->arg, DISMISSED_AT_ONCE);
	d->dismissed += DISMISSED_AT_ONCE;
}

static void look(void *arg)
{
	struct role *r = arg;
	struct drain *d = r->drain;
	uint64_t now = loop_now_ms(r->home), left = sessions_left(r);

	if (left == 0 || now - d->since_ms >= config_number(r->config, "drain_timeout_s") * 1000) {
		dismiss_some(r, left);
	} else if (now - d->told_ms >= TELL_MS) {
		log_event(LOG_INFO, "role.drain.waiting", LOG_U64("sessions", left));
		d->told_ms = now;
	}
}

void drain_begin(struct role *r)
{
	struct drain *d = must_calloc(1, sizeof(*d));

	r->drain = d;
	atomic_store(&r->is_draining, true);
	stop_listening(r);
	d->most = sessions_left(r);
	log_event(LOG_INFO, "role.drain.begun", LOG_U64("sessions", d->most),
	          LOG_U64("seconds", config_number(r->config, "drain_timeout_s")));
	d->since_ms = d->told_ms = loop_now_ms(r->home);
	d->look = timer_new(r->home, look, r);
	timer_start(d->look, LOOK_MS, LOOK_MS);
}

void drain_open_admin(struct role *r)
{
	struct drain *d = r->drain;
	struct fault why;

	d->path = must_printf("%s/draining.sock", config_string(r->config, "configdirectory"));
	d->admin = admin_open_local(d->path, &why);
	d->file = local_file(d->path);
	if (d->admin == NULL || !admin_serve(d->admin, r, &why))
		log_event(LOG_WARNING, "role.drain.unseen", LOG_FAULT(&why));
}

void drain_end(struct role *r)
{
	struct drain *d = r->drain;

	if (d == NULL)
		return;
	r->drain = NULL;
	timer_free(&d->look);
	if (d->admin != NULL && local_file(d->path) == d->file)
		(void)unlink(d->path);
	admin_close(&d->admin);
	free(d->path);
	free(d);
}

/* demo_kills.c - who is master of each server of `roost demo`, as the directory has it; and the end of one now and
 * then. */
#include <jansson.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "clock.h"
#include "demo_private.h"
#include "http_get.h"

#define KILL_EVERY_MS 5000
#define LOOK_EVERY_MS 250
#define ASK_MS 200

static void kill_master(struct demo *d, const char *name, uint64_t now)
{
	for (size_t i = 0; i < d->m->count; i++) {
		const struct daemon *master = &d->m->daemons[i];

		if (master->pid <= 0 || strcmp(master->name, name) != 0)
			continue;
		(void)kill(master->pid, SIGKILL);
		d->kills++;
		d->kill_ms = now + KILL_EVERY_MS;
		(void)snprintf(d->event, sizeof(d->event), "kill -9 %d: %s", (int)master->pid, name);
	}
}

void demo_kill_masters(struct demo *d)
{
	uint64_t now = clock_mono_ms();
	json_t *status, *server;
	const char *name;
	size_t i = 0;

	if (now < d->look_ms)
		return;
	d->look_ms = now + LOOK_EVERY_MS;
	status = http_get_status_page(daemon_address(d->m->mupdate, "admin_listen"), ASK_MS);
	json_object_foreach (json_object_get(status, "servers"), name, server) {
		const char *master = json_string_value(json_object_get(server, "master"));
		const char *in_sync = json_string_value(json_object_get(server, "in_sync"));

		if (i == DEMO_SERVERS || master == NULL || in_sync == NULL)
			break;
		(void)snprintf(d->state[i], sizeof(d->state[i]), "%s: master %s, in sync: %s", name, master, in_sync);
		/* One after the other; and only who has a partner that can take over. */
		if (!d->is_ending && now >= d->kill_ms && d->kills % DEMO_SERVERS == i && strchr(in_sync, ' ') != NULL)
			kill_master(d, master, now);
		i++;
	}
	json_decref(status);
}

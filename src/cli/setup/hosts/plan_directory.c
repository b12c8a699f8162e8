/* plan_directory.c - how setup reaches the registry and the other hosts, and the turn that lets only one host at a time
 * change the plan or restart its daemons. */
#include <stdlib.h>
#include <string.h>

#include "clock.h"
#include "config_proposed.h"
#include "directory_link.h"
#include "registry_remote.h"
#include "site_hosts.h"

#define HOST_PROBE_MS 1500
/* The turn of a host that no longer answers ends after the first time, and any other after the second. */
#define TURN_OF_SILENT_HOST_S 30
#define MAX_TURN_S 900

static void release_admin_config(void *config)
{
	struct config *c = config;

	config_free(&c);
}

static const struct config *parse_admin_config(struct setup *s, struct bytes text, struct fault *why)
{
	struct config *c = config_read_proposed(text, SETUP_ADMIN_CONF, why);

	arena_on_free(&s->arena, release_admin_config, c);
	return c;
}

const struct config *plan_admin_config(struct setup *s, struct fault *why)
{
	struct bytes text;

	return setup_read(s, SETUP_ADMIN_CONF, &text, why) ? parse_admin_config(s, text, why) : NULL;
}

static struct registry_remote *open_site_registry(struct setup *s, struct bytes text, struct fault *why)
{
	const struct config *c = parse_admin_config(s, text, why);

	if (c == NULL || (directory_link_connection(directory_link_shared()) == 0 && !directory_is_listening(c, why)))
		return NULL;
	return registry_remote_open(c, NULL, why);
}

/* No daemon acts on these records, so there is no confirmation to wait for. */
static bool run_and_close(struct registry_remote *r, registry_update_fn *fn, void *arg, struct fault *why)
{
	const bool ok = registry_remote_run(r, fn, arg, why);

	registry_remote_abandon(&r);
	return ok;
}

/* While hosts take a new password or mupdate server in turn, only the installed or the planned file may work. */
bool plan_directory_run(struct setup *s, registry_update_fn *fn, void *arg, struct fault *why)
{
	const char *own = json_get_text(plan_own_host(s), "name");
	struct bytes installed = BYTES_NONE, planned;
	struct registry_remote *r = NULL;

	if (s->lacks_directory)
		return fault_set(why, FAULT_TRANSIENT, "the directory cannot be reached");
	if (setup_read(s, SETUP_ADMIN_CONF, &installed, why))
		r = open_site_registry(s, installed, why);
	if (r == NULL &&
	    setup_read(s, arena_printf(&s->arena, "%s/hosts/%s/admin.conf", s->dir, own), &planned, NULL) &&
	    !bytes_equal(planned, installed))
		r = open_site_registry(s, planned, why);
	s->lacks_directory = r == NULL;
	return r != NULL && run_and_close(r, fn, arg, why);
}

bool plan_directory_run_at(struct setup *s, const char *host, registry_update_fn *fn, void *arg, struct fault *why)
{
	const char *text = arena_printf(&s->arena, "mupdate_server: %s\n", setup_bracketed(s, host));
	struct registry_remote *r;
	struct bytes rest;

	if (!setup_read(s, SETUP_ADMIN_CONF, &rest, why))
		return false;
	while (rest.n > 0) {
		const struct bytes line = bytes_cut(&rest, '\n');

		if (!bytes_starts(line, BYTES_LIT("mupdate_server:")))
			text = arena_printf(&s->arena, "%s%.*s\n", text, BYTES_FMT(line));
	}
	return (r = open_site_registry(s, bytes_of(text), why)) != NULL && run_and_close(r, fn, arg, why);
}

bool host_answers_at(struct setup *s, const char *host, unsigned port)
{
	return setup_answers(arena_printf(&s->arena, "%s:%u", setup_bracketed(s, host), port), NULL);
}

/* A machine that is up refuses a port immediately, so one time-out is enough. */
bool host_answers(struct setup *s, const char *host)
{
	static const unsigned ports[] = { SETUP_STATUS_PORT, SETUP_STATUS_PORT + 1, HOST_MUPDATE_PORT };
	const uint64_t end = clock_mono_ms() + HOST_PROBE_MS;

	for (size_t i = 0; i < sizeof(ports) / sizeof(ports[0]) && clock_mono_ms() < end; i++) {
		if (host_answers_at(s, host, ports[i]))
			return true;
	}
	return false;
}

static const char *turn_holder_name(struct setup *s)
{
	return plan_own_host(s) != NULL ? json_get_text(plan_own_host(s), "name") : setup_machine_name(s);
}

static bool is_turn_abandoned(struct setup *s, const json_t *turn)
{
	const long long age = llabs(clock_wall_s() - (long long)json_get_number(turn, "since"));
	const char *host = json_get_text(turn, "host");

	return age > MAX_TURN_S ||
	       (age > TURN_OF_SILENT_HOST_S &&
	        (host_summary_find(plan_summary(s), "hosts", "name", host) == NULL || !host_answers(s, host)));
}

/* The caller has locked the setup directory, so a turn of this host is left over from an interrupted run. */
static bool claim_turn(void *setup, struct registry_txn *t, struct fault *why)
{
	struct setup *s = setup;
	json_t *turn = registry_edit(t, SITE_RECORDS, BYTES_LIT(SITE_RESTART_RECORD));
	const char *holder = json_get_text(turn, "host");

	if (holder[0] != '\0' && strcmp(holder, turn_holder_name(s)) != 0 && !is_turn_abandoned(s, turn))
		return fault_set(why, FAULT_TRANSIENT, "%.200s is changing or applying the site's plan", holder);
	registry_set_text(turn, "host", bytes_of(turn_holder_name(s)));
	registry_set_number(turn, "since", (uint64_t)clock_wall_s());
	return true;
}

bool plan_turn_take(struct setup *s, struct fault *why)
{
	if (!plan_directory_run(s, claim_turn, s, why))
		return false;
	s->turn_name = turn_holder_name(s);
	return true;
}

static bool give_up_turn(void *setup, struct registry_txn *t, struct fault *why)
{
	const struct setup *s = setup;
	const json_t *turn = registry_get(t, SITE_RECORDS, BYTES_LIT(SITE_RESTART_RECORD));

	if (strcmp(json_get_text(turn, "host"), s->turn_name) == 0)
		registry_remove(t, SITE_RECORDS, BYTES_LIT(SITE_RESTART_RECORD));
	return true;
}

/* If this fails, the service on this host releases the turn. */
void plan_turn_release(struct setup *s)
{
	if (s->turn_name != NULL)
		(void)plan_directory_run(s, give_up_turn, s, &(struct fault){ 0 });
	s->turn_name = NULL;
}

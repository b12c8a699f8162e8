/* purge_details.c - first the directory cleans the records. Each daemon then erases its file, and each master that may
 * have journaled the details requests an erasure of its first partition. */
#include "purge_details.h"

#include <stdio.h>

#include "clock.h"
#include "health_words.h"
#include "murder_health.h"
#include "registry.h"
#include "registry_remote.h"
#include "thread.h"

#define DETAILS_POLL_US 100000
#define DETAILS_WAIT_MS 60000

struct details_progress {
	struct bytes account;
	bool is_open;     /* the directory is still cleaning records */
	uint64_t version; /* of REGISTRY_ERASURE_KEY; 0: the directory's release does not erase details */
};

static bool read_details_progress(void *arg, struct registry_txn *t, struct fault *why)
{
	struct details_progress *p = arg;

	p->is_open = registry_peek(t, PURGE_RECORDS, p->account) != NULL;
	p->version = registry_version(t, "", BYTES_LIT(REGISTRY_ERASURE_KEY));
	return true;
}

static bool shows_erasure(const json_t *page, int64_t number)
{
	const char *name;
	json_t *partition;

	json_object_foreach (json_object_get(page, "partitions"), name, partition) {
		if (shows_erasure(partition, number))
			return true;
	}
	return json_integer_value(json_object_get(page, "purge_requested")) >= number;
}

/* A master without room journals the records later. */
static bool is_journaling(const struct health_server *server)
{
	const json_t *page = server->serving != NULL ? server->serving->page : NULL;
	const json_t *erasure = json_object_get(page, "registry_erasure");

	return erasure != NULL && json_object_get(page, "no_room") == NULL &&
	       (!json_get_flag(page, "registry_journaled") || !shows_erasure(page, json_integer_value(erasure)));
}

/* NULL if the daemon cannot erase its copy now. */
static const json_t *erased_version(const struct health_daemon *d)
{
	const json_t *copy = json_object_get(d->page, "registry");

	return json_get_flag(copy, "current") && json_object_get(copy, "problem") == NULL
	               ? json_object_get(copy, "erased")
	               : NULL;
}

/* The names of those who are still at work. */
static const char *list_erasing(struct health *h, uint64_t version)
{
	const char *names = "";

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (erased_version(d) != NULL && (uint64_t)json_integer_value(erased_version(d)) < version)
			names = health_join(h, names, health_name(h, d));
	}
	HEALTH_EACH (server, h->servers, h->server_count) {
		if (is_journaling(server))
			names = health_join(h, names, server->name);
	}
	return names;
}

static void print_unerased_copies(struct health *h)
{
	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (!d->is_cyrus && erased_version(d) == NULL)
			(void)printf("%s: erases its copy of the accounts later, once it is connected and upgraded\n",
			             health_name(h, d));
	}
}

/* Sets *IS_DONE_R. If it is false, WHY names who is still at work. */
static bool poll_details(const struct config *config, struct details_progress *p, bool *is_done_r, struct fault *why)
{
	enum murder_health_result seen;
	const char *erasing;
	struct health h;

	if (p->is_open && !registry_remote_try(config, read_details_progress, p, why))
		return false;
	*is_done_r = !p->is_open && p->version == 0;
	if (p->is_open || *is_done_r) {
		(void)fault_set(why, FAULT_TRANSIENT, "the mupdate server is still at work");
		return true;
	}
	if ((seen = murder_health(config, NULL, &h, why)) == MURDER_SEEN) {
		erasing = list_erasing(&h, p->version);
		*is_done_r = erasing[0] == '\0';
		if (*is_done_r)
			print_unerased_copies(&h);
		else
			(void)fault_set(why, FAULT_TRANSIENT, "still at work: %s", erasing);
	}
	if (seen != MURDER_UNSEEN)
		health_fini(&h);
	return seen == MURDER_SEEN;
}

bool purge_wait_for_details(const struct config *config, struct bytes account, struct fault *why)
{
	const uint64_t deadline_ms = clock_mono_ms() + DETAILS_WAIT_MS;
	struct details_progress p = { .account = account, .is_open = true };
	bool is_done = account.n == 0;

	while (!is_done && poll_details(config, &p, &is_done, why) && !is_done && clock_mono_ms() < deadline_ms)
		thread_sleep_us(DETAILS_POLL_US);
	return is_done ||
	       fault_context(why, "the user is deleted, but the account's details may not be erased yet; repeat "
	                          "this command to wait again");
}

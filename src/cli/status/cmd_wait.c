/* cmd_wait.c - `roost wait spare|in-sync`: what a script waits for before and after it restarts a member. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "clock.h"
#include "cluster.h"
#include "http_get.h"
#include "verb_args.h"
#include "verbs.h"
#include "words.h"

#define WAIT_USAGE "spare|in-sync [SECONDS] [-C FILE]"
#define WAIT_DEFAULT_S 60
#define WAIT_ASK_MS 1000

struct awaited {
	const char *server, *member;
	const struct config *config;
	/* False with WHY: what is still missing. */
	bool (*holds)(const struct awaited *w, const struct cluster *c, const struct cluster_server *s,
	              struct fault *why);
};

/* Whether the configuration names another member that could ever be master. */
static bool has_partner(const struct awaited *w)
{
	struct bytes peer;

	for (size_t i = 0; config_word(w->config, "sync_peers", i, &peer); i++) {
		peer = bytes_sub(peer, 0, bytes_find(peer, '='));
		if (!bytes_equal_str(peer, w->member) && !config_has_word(w->config, "sync_remote", peer))
			return true;
	}
	return false;
}

static bool member_is_spare(const struct awaited *w, const struct cluster *c, const struct cluster_server *s,
                            struct fault *why)
{
	for (size_t i = 0; i < c->member_count; i++) {
		const struct cluster_node *m = &c->members[i];

		if (strcmp(m->server, s->name) == 0 && strcmp(m->name, w->member) != 0 && m->is_up &&
		    words_have(bytes_of(s->in_sync), bytes_of(m->name)))
			return true;
	}
	return !has_partner(w) ||
	       fault_set(why, FAULT_TRANSIENT, "%s needs %s: no other member is up and in sync", s->name, w->member);
}

/* A member that restarts quickly never leaves the in-sync set, so it is also asked itself. */
static bool member_is_back(const struct awaited *w, const struct cluster *c, const struct cluster_server *s,
                           struct fault *why)
{
	for (size_t i = 0; i < c->member_count; i++) {
		const struct cluster_node *m = &c->members[i];
		const char *admin = m->at.at[SERVICE_ADMIN];

		if (strcmp(m->server, s->name) != 0 || strcmp(m->name, w->member) != 0 || !m->is_up)
			continue;
		if (!words_have(bytes_of(s->in_sync), bytes_of(m->name)) &&
		    !config_has_word(w->config, "sync_remote", bytes_of(m->name)))
			return fault_set(why, FAULT_TRANSIENT, "%s is still behind", m->name);
		return admin[0] == '\0' || http_get(admin, "/readyz", WAIT_ASK_MS, NULL) == 200 ||
		       fault_set(why, FAULT_TRANSIENT, "%s is not ready: see http://%s/", m->name, admin);
	}
	return fault_set(why, FAULT_TRANSIENT, "%s is not connected to the mupdate server", w->member);
}

static bool awaited_holds(const struct awaited *w, struct fault *why)
{
	const struct cluster_server *s = NULL;
	struct cluster c;
	bool holds;

	if (!cluster_read(w->config, &c, why))
		return false;
	for (size_t i = 0; i < c.server_count; i++) {
		if (strcasecmp(c.servers[i].name, w->server) == 0)
			s = &c.servers[i];
	}
	holds = s != NULL ? w->holds(w, &c, s, why)
	                  : fault_set(why, FAULT_TRANSIENT, "the mupdate server does not know %s", w->server);
	cluster_fini(&c);
	return holds;
}

static bool await_member(const struct config *config, bool wants_spare, uint64_t seconds, struct fault *why)
{
	const struct timespec pause = { .tv_nsec = 250000000 };
	const struct awaited w = { .server = config_string(config, "servername"),
		                   .member = config_string(config, "member"),
		                   .config = config,
		                   .holds = wants_spare ? member_is_spare : member_is_back };
	uint64_t end = clock_mono_ms() + seconds * 1000;

	if (w.server == NULL || w.member == NULL)
		return fault_set(why, FAULT_CLIENT, "give a backend's configuration, with servername and member");
	while (!awaited_holds(&w, why)) {
		if (clock_mono_ms() >= end)
			return false;
		(void)nanosleep(&pause, NULL);
	}
	return true;
}

int verb_wait(int argc, char **argv)
{
	struct verb_args a;
	struct fault why;
	uint64_t seconds = WAIT_DEFAULT_S;
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG, 1, 2, WAIT_USAGE);
	bool wants_spare = status == 0 && strcmp(a.words[0], "spare") == 0;

	if (status == 0 && ((!wants_spare && strcmp(a.words[0], "in-sync") != 0) ||
	                    (a.count == 2 && !bytes_to_u64(bytes_of(a.words[1]), UINT32_MAX, &seconds)))) {
		(void)fprintf(stderr, "usage: roost wait " WAIT_USAGE "\n");
		status = EXIT_USAGE;
	}
	if (status == 0 && !await_member(a.config, wants_spare, seconds, &why))
		status = verb_failed(a.verb, &why);
	verb_args_fini(&a);
	return status;
}

/* account_placer.c - one update places a batch of accounts, and several are in progress at a time. */
#include "account_placer.h"

#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "domain.h"
#include "drained.h"
#include "frontend_private.h"
#include "new_accounts.h"
#include "registry.h"

#define BATCH_SIZE 100
#define MAX_RUNNING 16
#define RETRY_MS 200

struct account_placer {
	struct frontend *fe;
	struct new_accounts *waiting;
	struct timer *retry; /* NULL: stopped */
	size_t running;
};

struct placement {
	struct account_placer *placer;
	char ids[BATCH_SIZE][ACCOUNT_ID_LENGTH + 1];
	size_t count;
	bool ok;
};

static bool choose_home(struct frontend *fe, struct registry_txn *t, const struct account *a,
                        char server_r[LOCATIONS_SERVER_MAX])
{
	const struct names names = names_of(fe->config, BYTES_NONE, true);
	const struct bytes preferred = bytes_of(
		json_get_text(domain_find(t, domain_of_user(fe->config, bytes_of(a->name))), "server"));
	struct buffer inbox = { 0 };
	bool found;

	if (preferred.n > 0 && preferred.n < LOCATIONS_SERVER_MAX && !server_is_drained(t, preferred)) {
		(void)snprintf(server_r, LOCATIONS_SERVER_MAX, "%.*s", BYTES_FMT(preferred));
		return true;
	}
	names_inbox(&names, bytes_of(a->name), &inbox);
	found = locations_any_server(fe->locations, buffer_bytes(&inbox), server_r);
	buffer_fini(&inbox);
	return found;
}

static bool place(void *arg, struct registry_txn *t, struct fault *why)
{
	struct placement *p = arg;
	struct frontend *fe = p->placer->fe;
	char server[LOCATIONS_SERVER_MAX];
	struct account a;

	(void)why;
	for (size_t i = 0; i < p->count; i++) {
		if (!new_accounts_find(p->placer->waiting, t, bytes_of(p->ids[i]), &a))
			continue;
		if (choose_home(fe, t, &a, server) && locations_is_roost_server(fe->locations, bytes_of(server)))
			account_set_home(t, &a, bytes_of(server), BYTES_NONE);
		else
			new_account_give_up(t, &a, "");
	}
	return true;
}

static void place_more(void *arg);

static void end_placement(void *arg)
{
	struct placement *p = arg;
	struct account_placer *placer = p->placer;

	placer->running--;
	for (size_t i = 0; !p->ok && i < p->count; i++)
		new_accounts_put_back(placer->waiting, bytes_of(p->ids[i]));
	if (placer->retry != NULL)
		timer_start(placer->retry, p->ok ? 0 : RETRY_MS, 0);
	free(p);
}

static void on_placed(void *arg, const struct fault *why)
{
	struct placement *p = arg;

	p->ok = why == NULL;
	loop_post(p->placer->fe->home, end_placement, p);
}

static void place_more(void *arg)
{
	struct account_placer *placer = arg;

	while (placer->retry != NULL && placer->running < MAX_RUNNING && new_accounts_are_waiting(placer->waiting)) {
		struct placement *p;

		if (!registry_can_update() || !locations_is_followed(placer->fe->locations)) {
			timer_start(placer->retry, RETRY_MS, 0);
			return;
		}
		p = must_calloc(1, sizeof(*p));
		p->placer = placer;
		while (p->count < BATCH_SIZE && new_accounts_take(placer->waiting, p->ids[p->count]))
			p->count++;
		placer->running++;
		registry_update(place, on_placed, p);
	}
}

static void wake_placer(void *arg)
{
	struct account_placer *placer = arg;

	loop_post(placer->fe->home, place_more, placer);
}

struct account_placer *account_placer_new(struct frontend *fe)
{
	struct account_placer *p = must_calloc(1, sizeof(*p));

	p->fe = fe;
	p->retry = timer_new(fe->home, place_more, p);
	p->waiting = new_accounts_watch("", wake_placer, p);
	return p;
}

void account_placer_stop(struct account_placer *p)
{
	if (p != NULL)
		timer_free(&p->retry);
}

void account_placer_free(struct account_placer **p)
{
	if (*p == NULL)
		return;
	new_accounts_free(&(*p)->waiting);
	free(*p);
	*p = NULL;
}

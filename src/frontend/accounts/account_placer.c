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
#include "runner.h"

#define BATCH_SIZE 100
#define MAX_RUNNING 16
#define RETRY_MS 200

static struct new_accounts *unplaced;

struct placement {
	char ids[BATCH_SIZE][ACCOUNT_ID_LENGTH + 1];
	size_t count;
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
	struct frontend *fe = account_placer_job.arg;
	char server[LOCATIONS_SERVER_MAX];
	struct account a;

	(void)why;
	for (size_t i = 0; i < p->count; i++) {
		if (!new_accounts_find(unplaced, t, bytes_of(p->ids[i]), &a))
			continue;
		if (choose_home(fe, t, &a, server) && locations_is_roost_server(fe->locations, bytes_of(server)))
			account_set_home(t, &a, bytes_of(server), BYTES_NONE);
		else
			new_account_give_up(t, &a, "");
	}
	return true;
}

static void end_placement(void *arg, const struct fault *why)
{
	struct placement *p = arg;

	for (size_t i = 0; why != NULL && i < p->count; i++)
		new_accounts_put_back(unplaced, bytes_of(p->ids[i]));
	free(p);
}

static void place_accounts(struct runner_job *job)
{
	const struct frontend *fe = job->arg;

	for (size_t i = 0; i < MAX_RUNNING && new_accounts_are_waiting(unplaced); i++) {
		struct placement *p;

		if (!locations_is_followed(fe->locations)) {
			runner_fail(job, NULL);
			return;
		}
		p = must_calloc(1, sizeof(*p));
		while (p->count < BATCH_SIZE && new_accounts_take(unplaced, p->ids[p->count]))
			p->count++;
		runner_update(job, place, end_placement, p);
	}
	if (new_accounts_are_waiting(unplaced))
		runner_wake_now(job);
}

static void wake_placer(void *job)
{
	runner_wake_now(job);
}

static void start_placer(struct runner_job *job)
{
	unplaced = new_accounts_watch("", wake_placer, job);
}

struct runner_job account_placer_job = {
	.name = "account-placer",
	.processes = RUNS_IN_LOGIN,
	.run = place_accounts,
	.start = start_placer,
	.retry_ms = RETRY_MS,
	.keeps_retry_pause = true,
};

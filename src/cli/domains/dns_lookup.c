/* dns_lookup.c - each query of a group has a thread, so that a silent resolver costs its time once for the group. */
#include "dns_lookup.h"

#include "clock.h"
#include "thread.h"

#define DNS_CONCURRENT 48

struct dns_lookup {
	const struct sockaddr_in *server;
	const char *name, *type;
	struct arena arena; /* for ANSWER */
	struct dns_answer answer;
	struct dns_lookup *next_unsent;
	pthread_t thread;
	bool has_thread, is_done;
};

bool dns_resolver_init(struct dns_resolver *r, const struct config *config, struct fault *why)
{
	*r = (struct dns_resolver){ .deadline_ms = clock_mono_ms() + DNS_TOTAL_S * 1000 };
	return dns_server_parse(bytes_of(config_string(config, "dns_resolver")), &r->server) ||
	       config_fault(config, "dns_resolver", why, "give an IPv4 address, with or without :PORT");
}

void dns_resolver_fini(struct dns_resolver *r)
{
	map_fini(&r->lookups);
	arena_fini(&r->arena);
}

static void *run_dns_lookup(void *arg)
{
	struct dns_lookup *l = arg;

	l->answer = dns_query(&l->arena, l->server, l->name, l->type);
	return NULL;
}

static void run_dns_group(struct dns_resolver *r)
{
	struct dns_lookup *l = r->unsent;

	for (size_t i = 0; i < DNS_CONCURRENT && r->unsent != NULL; i++, r->unsent = r->unsent->next_unsent) {
		struct dns_lookup *next = r->unsent;

		if (clock_mono_ms() >= r->deadline_ms)
			next->answer.failure = "the time for the check has run out";
		else if (!(next->has_thread = thread_start(&next->thread, "dns", run_dns_lookup, next, NULL)))
			(void)run_dns_lookup(next);
	}
	for (; l != r->unsent; l = l->next_unsent) {
		if (l->has_thread)
			(void)pthread_join(l->thread, NULL);
		l->is_done = true;
	}
}

static void release_dns_lookup(void *arg)
{
	struct dns_lookup *l = arg;

	arena_fini(&l->arena);
}

static struct dns_lookup *provide_dns_lookup(struct dns_resolver *r, const char *name, const char *type)
{
	const struct bytes key = bytes_of(arena_printf(&r->arena, "%s %s", type, name));
	struct dns_lookup *l = map_get(&r->lookups, key);

	if (l == NULL) {
		l = arena_alloc(&r->arena, sizeof(*l));
		*l = (struct dns_lookup){ .server = &r->server,
			                  .name = arena_str(&r->arena, bytes_of(name)),
			                  .type = arena_str(&r->arena, bytes_of(type)),
			                  .next_unsent = r->unsent };
		r->unsent = l;
		arena_on_free(&r->arena, release_dns_lookup, l);
		(void)map_put(&r->lookups, key, l);
	}
	return l;
}

void dns_lookup_announce(struct dns_resolver *r, const char *name, const char *type)
{
	(void)provide_dns_lookup(r, name, type);
}

const struct dns_answer *dns_lookup(struct dns_resolver *r, const char *name, const char *type)
{
	const struct dns_lookup *wanted = provide_dns_lookup(r, name, type);

	while (!wanted->is_done)
		run_dns_group(r);
	return &wanted->answer;
}

struct dns_answer dns_lookup_addresses(struct dns_resolver *r, const char *name)
{
	const struct dns_answer *four, *six;
	struct dns_answer both = { 0 };

	dns_lookup_announce(r, name, "AAAA");
	four = dns_lookup(r, name, "A");
	six = dns_lookup(r, name, "AAAA");
	if (four->failure != NULL || six->failure != NULL)
		return four->failure != NULL ? *four : *six;
	both.values = arena_array(&r->arena, four->count + six->count, sizeof(char *));
	for (; both.count < four->count + six->count; both.count++)
		both.values[both.count] = both.count < four->count ? four->values[both.count]
		                                                   : six->values[both.count - four->count];
	return both;
}

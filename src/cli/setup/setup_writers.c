/* setup_writers.c - how many writers each server has. A server gets its number once and the plan keeps it, so a later
 * run on another machine changes nothing, and a member that is added gets the partitions of the others. */
#include <stdio.h>

#include "setup_private.h"
#include "writers.h"

static bool read_writers(struct bytes text, unsigned *writers_r, struct fault *why)
{
	uint64_t number;

	if (!bytes_to_u64(bytes_trim(text), WRITERS_MAX, &number) || number == 0)
		return fault_set(why, FAULT_CLIENT, "the number of writers must be from 1 to %d", WRITERS_MAX);
	*writers_r = (unsigned)number;
	return true;
}

/* The number of servers: there is no such one. */
static size_t place_of_server(const struct setup *s, struct bytes name)
{
	size_t i = 0;

	while (i < s->servers.count && !bytes_equal_nocase_str(name, s->servers.at[i]))
		i++;
	return i;
}

bool setup_writers_add(struct setup *s, const char *value, struct fault *why)
{
	const struct bytes text = bytes_of(value);
	const size_t equals = bytes_find(text, '=');
	const struct bytes server = bytes_trim(bytes_sub(text, 0, equals));
	const size_t place = place_of_server(s, server);

	if (equals == text.n)
		return read_writers(text, &s->new_writers, why);
	if (place == s->servers.count)
		return fault_set(why, FAULT_CLIENT, "there is no server \"%.*s\"", BYTES_FMT(server));
	return read_writers(bytes_from(text, equals + 1), &s->writers[place], why);
}

bool setup_writers_choose(struct setup *s, struct fault *why)
{
	const bool has_new = s->servers.count > s->old_servers;

	for (size_t i = 0; i < s->old_servers; i++) {
		if (s->writers[i] == 0)
			s->writers[i] = 1;
	}
	/* The command that has made the last server may be repeated. */
	if (!has_new && s->new_writers != 0 && s->new_writers != s->writers[s->servers.count - 1])
		return fault_set(why, FAULT_CLIENT, "--writers %u is for new servers; --writers SERVER=%u changes one",
		                 s->new_writers, s->new_writers);
	for (size_t i = s->old_servers; i < s->servers.count; i++) {
		if (s->writers[i] == 0 && s->new_writers == 0)
			s->counted_cores = writers_cores();
		if (s->writers[i] == 0)
			s->writers[i] = s->new_writers != 0 ? s->new_writers : writers_for_cores(s->counted_cores);
	}
	return true;
}

unsigned setup_writers_of(const struct setup *s, const char *server)
{
	return s->writers[place_of_server(s, bytes_of(server))];
}

void setup_writers_print(const struct setup *s)
{
	const unsigned writers = writers_for_cores(s->counted_cores);

	if (s->counted_cores != 0)
		(void)printf("\nNew servers have %u writer%s, based on this machine's cores (%u). For other machines "
		             "run `roost setup --writers SERVER=N`,\nwith one writer for 4 cores.\n",
		             writers, writers == 1 ? "" : "s", s->counted_cores);
}

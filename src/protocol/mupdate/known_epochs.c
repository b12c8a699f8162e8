/* known_epochs.c - the option's value is "SERVER:EPOCH", separated by commas. */
#include "known_epochs.h"

#include <stdlib.h>

#include "alloc.h"
#include "option_words.h"

/* Bytes of all options together. A mupdate server refuses more than 4080. */
#define MAX_OPTIONS 4000
#define MAX_DIGITS 20

void known_epochs_fini(struct known_epochs *k)
{
	map_fini_with(&k->servers, free);
}

void known_epochs_set(struct known_epochs *k, struct bytes server, uint64_t epoch)
{
	uint64_t *known = map_get(&k->servers, server);

	if (epoch == 0)
		return;
	if (known == NULL) {
		known = must_alloc(sizeof(*known));
		(void)map_put(&k->servers, server, known);
	}
	*known = epoch;
}

void known_epochs_add_option(const struct known_epochs *k, struct buffer *options)
{
	struct map_iter it = { 0 };
	struct buffer value = { 0 };
	struct bytes name;
	void *epoch;

	while (map_next(&k->servers, &it, &name, &epoch) && options->n + value.n + name.n + MAX_DIGITS < MAX_OPTIONS)
		buffer_addf(&value, "%s%.*s:%llu", value.n > 0 ? "," : "", BYTES_FMT(name),
		            (unsigned long long)*(uint64_t *)epoch);
	if (value.n > 0)
		option_words_add(options, KNOWN_EPOCHS_OPTION, buffer_bytes(&value));
	buffer_fini(&value);
}

bool known_epochs_next(struct bytes *value, struct bytes *server_r, uint64_t *epoch_r)
{
	struct bytes item = bytes_cut(value, ',');
	size_t colon = bytes_rfind(item, ':');

	*server_r = bytes_sub(item, 0, colon);
	return colon < item.n && bytes_to_u64(bytes_from(item, colon + 1), UINT64_MAX, epoch_r);
}

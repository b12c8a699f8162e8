/* writers.c - no daemon counts its own cores: all members of a server need the same partitions, whatever their
 * machines. The number is chosen once, by the tool that writes their configurations. */
#include "writers.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "resources.h"

/* bench/figures/cost.md, "Where one writer is the limit" */
#define CORES_OF_A_WRITER 4
/* The other half of a member's partitions is left for further disks. */
#define CHOSEN_MAX (WRITERS_MAX / 2)
#define CORES_MAX 65536

char *writers_partition(const char *first, unsigned number)
{
	return number == 1 ? must_strdup(first) : must_printf("%s-%u", first, number);
}

unsigned writers_number_of(const struct config *c, const char *partition)
{
	const char *first, *dir;
	unsigned found = 0;

	if (!config_family(c, "partition-", 0, &first, &dir))
		return 0;
	for (unsigned number = 2; found == 0 && number <= WRITERS_MAX; number++) {
		char *name = writers_partition(first, number);

		if (strcmp(name, partition) == 0)
			found = number;
		free(name);
	}
	return found;
}

unsigned writers_cores(void)
{
	const char *given = getenv("ROOST_CORES");
	uint64_t cores;

	if (given != NULL && bytes_to_u64(bytes_of(given), CORES_MAX, &cores) && cores > 0)
		return (unsigned)cores;
	return resources_cores();
}

unsigned writers_for_cores(unsigned cores)
{
	const unsigned writers = cores / CORES_OF_A_WRITER + (cores % CORES_OF_A_WRITER != 0);

	return writers < 1 ? 1 : writers > CHOSEN_MAX ? CHOSEN_MAX : writers;
}

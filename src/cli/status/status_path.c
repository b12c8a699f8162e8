/* status_path.c - each part that has not passed gets a line of its own. */
#include "status_path.h"

#include <stdio.h>
#include <string.h>

#include "health_words.h"

#define PATH_ROW "%-15s %-7s %-10s %s\n"

static bool has_part_passed(const json_t *part)
{
	return strcmp(json_get_text(part, "state"), "passed") == 0;
}

/* The ports of Postfix share a title, which is listed once, and only if all of them have passed. */
static const char *titles_of_passed(struct health *h, const json_t *parts)
{
	const char *titles = "";
	const json_t *part, *other;
	size_t i, k;

	json_array_foreach (parts, i, part) {
		const char *title = json_get_text(part, "title");
		bool is_listed = true;

		json_array_foreach (parts, k, other) {
			if (strcmp(json_get_text(other, "title"), title) == 0 && (k < i || !has_part_passed(other)))
				is_listed = false;
		}
		if (is_listed)
			titles = health_join(h, titles, title);
	}
	return health_say(h, "%s", titles[0] != '\0' ? titles : "-");
}

static void print_path_of(struct health *h, const struct health_daemon *f, const json_t *path)
{
	const json_t *parts = json_object_get(path, "parts"), *part;
	const char *age = health_say(h, "%s ago", health_duration(h, health_number(path, "age_s")));
	size_t i;

	(void)printf(PATH_ROW, f->name, health_say(h, "%s", json_get_text(path, "state")),
	             json_array_size(parts) > 0 ? age : "not yet", titles_of_passed(h, parts));
	json_array_foreach (parts, i, part) {
		const char *address = json_get_text(part, "address");

		if (!has_part_passed(part))
			(void)printf("%16s%s\n", "",
			             health_say(h, "%-7s %s%s%s: %s", json_get_text(part, "state"),
			                        json_get_text(part, "title"), address[0] != '\0' ? " at " : "", address,
			                        json_get_text(part, "why")));
	}
}

void status_print_paths(struct health *h)
{
	bool has_heading = false;

	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		const json_t *path = json_object_get(f->page, "mail_path");

		if (path == NULL)
			continue;
		if (!has_heading)
			(void)printf("\n" PATH_ROW, "MAIL PATH", "STATE", "CHECKED", "PASSED");
		has_heading = true;
		print_path_of(h, f, path);
	}
}

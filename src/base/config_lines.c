/* config_lines.c - the syntax of imapd.conf: comments, continued lines and @include. */
#include <string.h>
#include <sys/stat.h>

#include "config_private.h"
#include "file.h"
#include "log.h"

#define INCLUDED_FILES_MAX 64

struct splitting {
	struct config_lines *to;
	bool is_file;
	struct stat read[INCLUDED_FILES_MAX + 1];
	size_t read_count;
};

void config_line_judge(struct config_line *l, enum config_verdict verdict, const char *reason)
{
	l->verdict = verdict;
	l->reason = reason;
	l->is_doubtful = false;
}

bool config_line_is_setting(const struct config_line *l)
{
	return l->verdict == CONFIG_TAKEN || l->verdict == CONFIG_TRANSLATED;
}

static struct config_line *append_line(struct config_lines *to, const char *path, unsigned number, struct bytes text)
{
	struct config_line *l = arena_alloc(&to->arena, sizeof(*l));

	*l = (struct config_line){ .path = path, .number = number, .text = arena_str(&to->arena, text) };
	*(to->last != NULL ? &to->last->next : &to->first) = l;
	return to->last = l;
}

static bool is_comment_line(struct bytes line)
{
	line = bytes_trim(line);
	return line.n == 0 || line.p[0] == '#';
}

static bool could_be_key(struct bytes name)
{
	return name.n > 0 && bytes_find(name, ' ') == name.n && bytes_find(name, '\t') == name.n &&
	       bytes_find(name, '=') == name.n;
}

/* A password may end in a backslash, so a line that can stand alone never continues another. */
static bool stands_alone(struct bytes rest)
{
	struct bytes line = bytes_trim(bytes_sub(rest, 0, bytes_find(rest, '\n')));
	size_t colon = bytes_find(line, ':');
	struct bytes name = bytes_trim(bytes_sub(line, 0, colon));

	return is_comment_line(line) ||
	       (colon < line.n && (config_key_of(name) != NULL ||
	                           (could_be_key(name) && (colon + 1 == line.n || line.p[colon + 1] <= ' '))));
}

/* Move a line with its continuations from *REST to TO. Returns how many lines that were. */
static unsigned join_line(struct bytes *rest, struct buffer *to)
{
	for (unsigned count = 1;; count++) {
		struct bytes part = bytes_sub(*rest, 0, bytes_find(*rest, '\n'));

		*rest = bytes_from(*rest, part.n + 1);
		if (bytes_ends(part, BYTES_LIT("\r")))
			part.n--;
		buffer_add(to, part);
		if (!bytes_ends(part, BYTES_LIT("\\")) || is_comment_line(part) || stands_alone(*rest))
			return count;
		to->n--;
	}
}

static void split_setting(struct arena *a, struct config_line *l, struct bytes line)
{
	size_t colon = bytes_find(line, ':');
	struct bytes name = bytes_trim(bytes_sub(line, 0, colon));

	if (is_comment_line(line))
		return;
	if (bytes_find(line, '\0') < line.n) {
		config_line_judge(l, CONFIG_REFUSED, "holds a NUL octet");
	} else if (colon == line.n || (!could_be_key(name) && config_key_of(name) == NULL)) {
		config_line_judge(l, CONFIG_REFUSED, "is not \"key: value\"; it is not shown, as it may be a password");
	} else {
		l->name = l->written_name = arena_str(a, name);
		l->value = arena_str(a, bytes_trim(bytes_from(line, colon + 1)));
		l->verdict = CONFIG_TAKEN;
	}
}

static bool may_include(struct splitting *s, const char *path, struct fault *why)
{
	struct stat file;

	if (!s->is_file)
		return fault_set(why, FAULT_OPERATOR, "only a file can include another");
	if (stat(path, &file) != 0)
		return true; /* reading it tells why */
	if (!S_ISREG(file.st_mode))
		return fault_set(why, FAULT_OPERATOR, "%s is not a regular file", path);
	for (size_t i = 0; i < s->read_count; i++) {
		if (s->read[i].st_dev == file.st_dev && s->read[i].st_ino == file.st_ino)
			return fault_set(why, FAULT_OPERATOR, "%s is included twice or in a loop: remove this line",
			                 path);
	}
	if (s->read_count > INCLUDED_FILES_MAX)
		return fault_set(why, FAULT_OPERATOR, "more than %d files are included", INCLUDED_FILES_MAX);
	s->read[s->read_count++] = file;
	return true;
}

static void split_text(struct splitting *s, struct bytes text, const char *path);

static void include_file(struct splitting *s, struct config_line *l)
{
	struct arena *a = &s->to->arena;
	const char *slash = l->value[0] == '/' ? NULL : strrchr(l->path, '/');
	const char *path = arena_printf(a, "%.*s%s", slash != NULL ? (int)(slash + 1 - l->path) : 0, l->path, l->value);
	struct buffer text = { 0 };
	struct fault why;

	l->verdict = CONFIG_COMMENT;
	if (may_include(s, path, &why) && file_read_all(path, CONFIG_MAX_SIZE, &text, NULL, &why))
		split_text(s, buffer_bytes(&text), path);
	else
		config_line_judge(l, CONFIG_REFUSED, arena_str(a, bytes_of(why.what)));
	buffer_fini(&text);
}

/* By its byte order mark, or by the NUL beside its first line end. */
static bool is_utf16_text(struct bytes text)
{
	return bytes_starts(text, BYTES_LIT("\xff\xfe")) || bytes_starts(text, BYTES_LIT("\xfe\xff")) ||
	       (bytes_find(text, '\0') < 2 && bytes_search(text, BYTES_LIT("\0\n\0")) < text.n);
}

static void split_text(struct splitting *s, struct bytes text, const char *path)
{
	struct buffer line = { 0 };

	if (is_utf16_text(text)) {
		config_line_judge(append_line(s->to, path, 1, BYTES_LIT("")), CONFIG_REFUSED,
		                  "the file is in UTF-16: save it as UTF-8, or use iconv -f UTF-16 -t UTF-8");
		return;
	}
	if (bytes_starts(text, BYTES_LIT("\xef\xbb\xbf")))
		text = bytes_from(text, 3);
	for (unsigned number = 1; text.n > 0; buffer_clear(&line)) {
		unsigned count = join_line(&text, &line);
		struct config_line *l = append_line(s->to, path, number, buffer_bytes(&line));

		number += count;
		split_setting(&s->to->arena, l, buffer_bytes(&line));
		if (bytes_equal_nocase_str(bytes_of(l->name), "@include"))
			include_file(s, l);
	}
	buffer_fini(&line);
}

void config_lines_split(struct config_lines *to, struct bytes text, const char *path, bool is_file)
{
	struct splitting s = { .to = to, .is_file = is_file };

	if (is_file && stat(path, &s.read[0]) == 0)
		s.read_count++;
	split_text(&s, text, path);
}

void config_line_fault(const struct config_line *l, struct fault *why)
{
	(void)fault_set(why, FAULT_OPERATOR, "%s", l->reason);
	if (l->written_name != NULL)
		(void)fault_context(why, "%.80s", l->written_name);
	(void)fault_context(why, "%s: line %u", l->path, l->number);
}

void config_log_notices(const struct config *c)
{
	struct buffer keys = { 0 };

	for (const struct config_line *l = config_first_line(c); l != NULL; l = l->next) {
		if (l->is_doubtful)
			log_event(LOG_WARNING, "config.key.differs", LOG_STR("path", l->path),
			          LOG_U64("line", l->number), LOG_STR("key", l->written_name),
			          LOG_STR("why", l->reason));
		else if (l->verdict == CONFIG_IGNORED)
			buffer_addf(&keys, "%s%s", keys.n > 0 ? " " : "", l->written_name);
	}
	if (keys.n > 0)
		log_event(LOG_INFO, "config.keys.ignored", LOG_BYTES("keys", buffer_bytes(&keys)),
		          LOG_STR("hint", "roost config check tells why"));
	buffer_fini(&keys);
}

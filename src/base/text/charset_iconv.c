/* charset_iconv.c - the charsets that iconv knows; the only home of iconv.h.
 *
 * Opening a conversion loads modules and reads their configuration, which costs many times what a usual text does. So
 * all threads share the last few that were used, and the last names that iconv does not know:
 * mail is full of the same ones. What one text left half done does not reach the next, as each begins in the initial
 * state.
 *
 * Names come from whoever writes mail: only what may be a charset's name reaches iconv, which takes "/" for its own
 * options. */
#include "charset_iconv.h"

#include <errno.h>
#include <iconv.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "list.h"
#include "utf8.h"

#define NAME_MAX_BYTES 64
#define OPEN_MAX 32
#define CALM_OPEN_MAX 2
#define UNKNOWN_MAX 32

struct conversion {
	struct list in_spares;
	char name[NAME_MAX_BYTES + 1]; /* in upper case */
	iconv_t cd;
};

/* The lock is also held while a conversion is opened or closed, which loads and unloads modules for all threads. */
static struct {
	pthread_mutex_t lock;
	struct list spares; /* those that no thread is using, the oldest first */
	size_t spare_count;
	char unknown[UNKNOWN_MAX][NAME_MAX_BYTES + 1];
	size_t unknown_next;
} conversions = { .lock = PTHREAD_MUTEX_INITIALIZER, .spares = { &conversions.spares, &conversions.spares } };

/* CHARSET as it is looked for; false: it cannot be a charset's name. */
static bool take_name(struct bytes charset, char name[NAME_MAX_BYTES + 1])
{
	if (charset.n == 0 || charset.n > NAME_MAX_BYTES)
		return false;
	for (size_t i = 0; i < charset.n; i++) {
		uint8_t c = charset.p[i];

		if (c == '\0' || (!ascii_is_alnum(c) && strchr("-_.:+", c) == NULL))
			return false;
		name[i] = (char)(c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c);
	}
	name[charset.n] = '\0';
	return true;
}

/* With the lock, as the next two. */
static struct conversion *take_spare_conversion(const char *name)
{
	for (struct list *m = conversions.spares.prev; m != &conversions.spares; m = m->prev) {
		struct conversion *c = LIST_OBJECT(m, struct conversion, in_spares);

		if (strcmp(c->name, name) == 0) {
			list_remove(m);
			conversions.spare_count--;
			return c;
		}
	}
	return NULL;
}

static struct conversion *open_conversion(const char name[NAME_MAX_BYTES + 1])
{
	struct conversion *c;
	iconv_t cd;

	for (size_t i = 0; i < UNKNOWN_MAX; i++) {
		if (strcmp(conversions.unknown[i], name) == 0)
			return NULL;
	}
	if ((cd = iconv_open("UTF-8", name)) == (iconv_t)-1) {
		/* Other errors, such as a lack of descriptors, are temporary. */
		if (errno == EINVAL)
			memcpy(conversions.unknown[conversions.unknown_next++ % UNKNOWN_MAX], name, NAME_MAX_BYTES + 1);
		return NULL;
	}
	c = must_calloc(1, sizeof(*c));
	c->cd = cd;
	memcpy(c->name, name, sizeof(c->name));
	return c;
}

static void close_spare_conversions(size_t kept)
{
	for (; conversions.spare_count > kept; conversions.spare_count--) {
		struct conversion *c = LIST_OBJECT(list_shift(&conversions.spares), struct conversion, in_spares);

		(void)iconv_close(c->cd);
		free(c);
	}
}

/* In its initial state. NULL: there is no such charset. */
static struct conversion *take_conversion(struct bytes charset)
{
	char name[NAME_MAX_BYTES + 1];
	struct conversion *c;

	if (!take_name(charset, name))
		return NULL;
	(void)pthread_mutex_lock(&conversions.lock);
	if ((c = take_spare_conversion(name)) == NULL)
		c = open_conversion(name);
	(void)pthread_mutex_unlock(&conversions.lock);
	if (c != NULL)
		(void)iconv(c->cd, NULL, NULL, NULL, NULL);
	return c;
}

static void release_conversion(struct conversion *c)
{
	(void)pthread_mutex_lock(&conversions.lock);
	list_push(&conversions.spares, &c->in_spares);
	conversions.spare_count++;
	close_spare_conversions(OPEN_MAX);
	(void)pthread_mutex_unlock(&conversions.lock);
}

void charset_iconv_release_memory(void)
{
	if (pthread_mutex_trylock(&conversions.lock) != 0)
		return;
	close_spare_conversions(CALM_OPEN_MAX);
	(void)pthread_mutex_unlock(&conversions.lock);
}

bool charset_iconv_knows(struct bytes charset)
{
	struct conversion *c = take_conversion(charset);

	if (c == NULL)
		return false;
	release_conversion(c);
	return true;
}

bool charset_iconv(struct bytes charset, struct bytes in, struct buffer *to, bool *is_malformed)
{
	struct conversion *c = take_conversion(charset);
	char *from = (char *)(uintptr_t)in.p;
	size_t left = in.n, room, before;
	char *out;

	if (c == NULL)
		return false;
	while (left > 0) {
		size_t rc;

		before = room = left * 2 + 16;
		out = (char *)buffer_reserve(to, room);
		rc = iconv(c->cd, &from, &left, &out, &room);
		to->n += before - room;
		if (rc != (size_t)-1 || left == 0)
			break;
		if (errno == E2BIG)
			continue;
		/* A broken byte: keep it as Latin-1 and go on behind it. */
		utf8_add_latin1(to, (uint8_t)*from);
		*is_malformed = true;
		from++;
		left--;
	}
	/* Some charsets hold the last character back, as another one might join it. */
	before = room = 16;
	out = (char *)buffer_reserve(to, room);
	(void)iconv(c->cd, NULL, NULL, &out, &room);
	to->n += before - room;
	release_conversion(c);
	return true;
}

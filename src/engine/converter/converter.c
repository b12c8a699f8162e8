/* converter.c - the converter's settings. */
#include "converter.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "log.h"

bool converter_is_on(const struct config *c)
{
	struct bytes program;

	return config_word(c, "search_converter", 0, &program);
}

bool converter_check(const struct config *c, struct fault *why)
{
	struct bytes word;

	if (config_word(c, "search_converter", 0, &word) && word.p[0] != '/')
		return config_fault(c, "search_converter", why, "expected the absolute path of a program");
	if (config_word(c, "search_converter", CONVERTER_MAX_WORDS, &word))
		return config_fault(c, "search_converter", why, "has more than %d words", CONVERTER_MAX_WORDS);
	for (size_t i = 0; config_word(c, "search_converter_types", i, &word); i++) {
		if (bytes_find(word, '/') == word.n || bytes_find(word, '*') < word.n - 1)
			return config_fault(c, "search_converter_types", why,
			                    "%.*s: expected a type such as application/pdf, which may end in *",
			                    BYTES_FMT(word));
	}
	return true;
}

bool converter_check_host(const struct config *c, struct fault *why)
{
	struct bytes word;
	struct stat st;
	char *program;
	int error;

	if (!config_word(c, "search_converter", 0, &word))
		return true;
	program = bytes_to_str(word);
	if (stat(program, &st) != 0 || faccessat(AT_FDCWD, program, X_OK, AT_EACCESS) != 0)
		error = errno;
	else
		error = S_ISDIR(st.st_mode) ? EISDIR : 0;
	if (error != 0) {
		struct fault cause;

		(void)fault_errno(&cause, FAULT_TRANSIENT, error, "cannot execute %s", program);
		(void)config_fault(c, "search_converter", why, "%s", cause.what);
	}
	free(program);
	return error == 0;
}

void converter_advise(const struct config *c)
{
	struct fault why;

	if (!converter_check_host(c, &why))
		log_event(LOG_ERROR, "search.converter.unavailable", LOG_FAULT(&why));
}

static uint64_t hash_words(const struct config *c, const char *key, uint64_t hash)
{
	struct bytes word;

	for (size_t i = 0; config_word(c, key, i, &word); i++)
		hash = XXH64(word.p, word.n, hash);
	return hash;
}

/* The limits on time and memory are left out: they only decide whether a conversion fails. */
uint64_t converter_signature(const struct config *c)
{
	const uint64_t sizes = config_number(c, "search_converter_max_input") << 32 |
	                       config_number(c, "search_converter_max_output");

	if (!converter_is_on(c))
		return 0;
	return hash_words(c, "search_converter_types", hash_words(c, "search_converter", sizes)) >> 1 | 1;
}

bool converter_takes(const struct config *c, const char *type)
{
	struct bytes word;

	for (size_t i = 0; type[0] != '\0' && config_word(c, "search_converter_types", i, &word); i++) {
		const size_t n = bytes_find(word, '*');

		if (bytes_equal_nocase(bytes_sub(bytes_of(type), 0, n < word.n ? n : SIZE_MAX), bytes_sub(word, 0, n)))
			return true;
	}
	return false;
}

struct converter_limits converter_limits(const struct config *c)
{
	return (struct converter_limits){ .timeout_s = config_number(c, "search_converter_timeout_s"),
		                          .memory = config_number(c, "search_converter_memory"),
		                          .max_output = config_number(c, "search_converter_max_output") };
}

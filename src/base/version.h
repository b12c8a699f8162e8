/* version.h - the version of this program, such as "0.1.0". It stands in the topmost meson.build only. */
#ifndef ROOST_BASE_VERSION_H
#define ROOST_BASE_VERSION_H

extern const char roost_version[];
/* The value of User-Agent in every HTTP request. Some servers show less to a request without that field. */
extern const char roost_user_agent[];

#endif

#!/bin/sh
# Replaces invoke-rc.d while install-deps runs, so that packages start, stop and restart nothing.
[ "${2:-}" != status ] || exec /usr/sbin/invoke-rc.d "$@"

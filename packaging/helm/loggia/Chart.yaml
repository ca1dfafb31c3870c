apiVersion: v2
name: loggia
description: A self-hosted compute gallery
# make dist sets both versions.
version: 0.0.0
appVersion: 0.0.0

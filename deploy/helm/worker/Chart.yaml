apiVersion: v2
name: worker
description: An example of a job worker that KEDA scales by the open jobs that beegate counts
type: application
version: 0.4.0

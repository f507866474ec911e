# A trial on one machine, whose loss loses all users. See docs/kubernetes.md.
resources: [../../kubernetes]
patches:
  - target: {kind: StatefulSet, name: db}
    patch: |
      - {op: remove, path: /spec/template/spec/affinity}
      - {op: replace, path: /spec/template/spec/containers/0/resources/requests/cpu, value: 100m}
  - target: {kind: Deployment, name: gateway}
    patch: |
      - {op: replace, path: /spec/template/spec/containers/0/resources/requests/cpu, value: 100m}

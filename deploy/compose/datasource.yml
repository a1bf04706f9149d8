# The data source of the Grafana in compose.yaml.
apiVersion: 1
datasources:
  - name: Thalweg
    uid: thalweg
    type: prometheus
    access: proxy
    url: http://prometheus:9090
    isDefault: true
    jsonData:
      timeInterval: 5s

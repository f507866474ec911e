// The URL is relative, so that the page also works behind a proxy that adds a path prefix.
SwaggerUIBundle({
  url: 'openapi.yaml',
  dom_id: '#page',
  deepLinking: true,
  displayRequestDuration: true,
  docExpansion: 'list',
  defaultModelsExpandDepth: 0,
  tryItOutEnabled: true,
  validatorUrl: null,
  withCredentials: false,
  // Tandem-Page proves to the gateway that a write is not from another site, even if a proxy has replaced Host.
  requestInterceptor: request => {
    request.headers['Tandem-Page'] = 'docs';
    return request;
  },
});

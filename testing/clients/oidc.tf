# A gallery that terraform.py creates with a CI job's token instead of a secret.

provider "azurerm" {
  features {}
  resource_provider_registrations = "none"
  use_cli                         = false
  use_msi                         = false
  use_oidc                        = true
}

terraform {
  required_providers {
    azurerm = { source = "registry.terraform.io/hashicorp/azurerm" }
  }
}

resource "azurerm_shared_image_gallery" "federated" {
  name                = "federated"
  resource_group_name = "default"
  location            = "west"
}
